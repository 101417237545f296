import { useState } from 'preact/hooks'
import { canPropose, useCaller } from '../api/caller.ts'
import type { Place } from '../api/keys.ts'
import { KeyHistory } from '../parts/key-history.tsx'
import { KeyValue } from '../parts/key-value.tsx'
import { Spread } from '../parts/spread.tsx'
import type { Written } from '../api/written.ts'

/** The value of a key and its history. */
export function KeyPage ({ tenant, collection, name }: Place & { name: string }) {
  const mayRevert = canPropose(useCaller(), tenant)
  const [written, setWritten] = useState<Written>()
  return (
    <KeyValue tenant={tenant} collection={collection} name={name} title={<h1>{name}</h1>} onWritten={setWritten}>
      {(value, reload) => (
        <>
          {written !== undefined && (
            <Spread key={written.revision} {...written} onUndone={() => { setWritten(undefined); reload() }} />
          )}
          <KeyHistory
            tenant={tenant} collection={collection} name={name} mayWrite={mayRevert} revision={value?.revision}
            onReverted={(reverted) => { setWritten(reverted); reload() }}
          />
        </>
      )}
    </KeyValue>
  )
}
