import t from 'tap'
import { dataOf, elementsOf } from '../../bench/demo/raw-json.ts'
import fc from '../support/fast-check.ts'

t.test('returns the elements of an array unchanged', async (t) => {
  fc.assert(fc.property(fc.array(fc.json()), fc.json(), (elements, other) => {
    t.strictSame(elementsOf(`{"keys":[${elements.join(',')}],"next":${other}}`), elements)
  }), { numRuns: 200 })
})

t.test('returns the data of a change unchanged, regardless of the key', async (t) => {
  fc.assert(fc.property(fc.string({ unit: 'grapheme' }), fc.json(), (key, data) => {
    t.equal(dataOf(`{"revision":1,"key":${JSON.stringify(key)},"data":${data}}`), data)
  }), { numRuns: 200, examples: [[',"data":', '1'], ['\\', '1.0']] })
})

t.test('returns null for a change without data', async (t) => {
  t.equal(dataOf('{"revision":1,"type":"delete"}'), null)
})
