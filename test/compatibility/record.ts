/*
 * Prints the names of a release. Build the release, start a node of it, and run:
 * npx tsx test/compatibility/record.ts DIRECTORY URL > test/compatibility/releases/NAME.json
 */
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { namesOf } from './names.ts'

const [directory, url] = process.argv.slice(2) as [string, string]
const load = (path: string) => import(pathToFileURL(resolve(directory, `${path}.ts`)).href)
const names = await namesOf(url, {
  config: await load('app/config'),
  errors: await load('app/errors'),
  provider: await load('discovery/provider'),
  contract: await load('discovery/contract'),
})
const lines = Object.entries(names).map(([group, list]) => `  ${JSON.stringify(group)}: ${JSON.stringify(list)}`)
process.stdout.write(`{\n${lines.join(',\n')}\n}\n`)
