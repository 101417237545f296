import { useState } from 'preact/hooks'
import type { Callers, SlowWrites, WriteLocks, WriteQueue } from '../../presentation/responses.ts'
import { call, get } from '../api/call.ts'
import { useCaller } from '../api/caller.ts'
import { placeOf } from '../api/change.ts'
import { ageText, timeText } from '../parts/text/format.ts'
import { bytesText, numberText } from '../../lib/amounts.ts'
import { membersOf } from '../../model/json/json-text.ts'
import { useLoaded } from '../api/load.ts'
import { Failure, Notice } from '../parts/notice.tsx'
import { Table } from '../parts/table.tsx'
import { ValueEditor } from '../parts/value-editor.tsx'
import { ValueView } from '../parts/value-view.tsx'
import { RightsView } from './access/rights.tsx'
import { ClusterSection } from './operations/cluster.tsx'

const updateSeconds = 2

/** The nodes and their load. For administrators also work in progress, the shared settings and the permissions. */
export function OperationsPage () {
  const { admin } = useCaller()
  return (
    <>
      <h1>Operations</h1>
      <ClusterSection />
      {admin && (
        <>
          <SlowWritesSection />
          <LocksSection />
          <QueueSection />
          <SettingsSection />
          <PermissionsSection />
        </>
      )}
    </>
  )
}

/** Writes that block each other. */
function LocksSection () {
  const { value, error } = useLoaded((signal) => get<WriteLocks>('locks', signal), [], updateSeconds)
  const ownersText = (owners: WriteLocks['places'][number]['holders']): string => (
    owners.map(({ request, mode, ageMs }) => `${request} (${mode}, ${ageText(ageMs / 1000)})`).join(', '))
  return (
    <section>
      <h2>Write locks</h2>
      <Failure error={error} />
      {value !== undefined && value.places.length === 0 && <p class='muted'>No write holds a lock.</p>}
      {value !== undefined && value.places.length > 0 && (
        <Table
          label='Write locks' headings={['Place', 'Held by request', 'Waiting requests']}
          rows={value.places.map((place) => [placeOf(place), ownersText(place.holders), ownersText(place.waiters)])}
        />
      )}
    </section>
  )
}

/** Writes of all nodes that took long, and the reason. */
function SlowWritesSection () {
  const { value, error } = useLoaded((signal) => get<SlowWrites>('cluster/slow-writes', signal), [], updateSeconds)
  return (
    <section>
      <h2>Slow writes</h2>
      <Failure error={error} />
      {value?.writes.length === 0 && (
        <p class='muted'>{value.limitMs === 0 ? 'This list is disabled.' : `No slow writes since the nodes started (threshold: ${value.limitMs} ms).`}</p>
      )}
      {value !== undefined && value.writes.length > 0 && (
        <Table
          label='Slow writes' headings={['Time', 'Place', 'Duration', 'Slowest phase', 'Request']}
          rows={value.writes.map((write) => (
            [timeText(write.time), placeOf(write), `${numberText(write.durationMs)} ms`, write.slowestPhase, write.requestId]))}
        />
      )}
      {value !== undefined && value.missingNodes.length > 0 && <p class='muted'>No response from {value.missingNodes.join(', ')}.</p>}
    </section>
  )
}

/** Writes that this node has accepted and not yet sent to the leader. */
function QueueSection () {
  const { value, error } = useLoaded((signal) => get<WriteQueue>('queue', signal), [], updateSeconds)
  return (
    <section>
      <h2>Write queue of this node</h2>
      <Failure error={error} />
      {value?.writes === 0 && <p class='muted'>The queue is empty.</p>}
      {value !== undefined && value.writes > 0 && (
        <>
          <p class='muted'>
            {numberText(value.writes)} writes, {bytesText(value.bytes)}
            {value.waitsFor !== null && `. Waits for: ${value.waitsFor}`}
          </p>
          <Table
            label='Write queue' headings={['Request', 'Accepted', 'Expires']}
            rows={value.first.map(({ requestId, acceptedAt, deadline }) => (
              [requestId, timeText(acceptedAt), timeText(deadline)]))}
          />
        </>
      )}
    </section>
  )
}

/** The settings that all nodes share, as JSON. */
function SettingsSection () {
  const { value: json, error, reload } = useLoaded(async (signal) => (await call('cluster/settings', { signal })).text(), [])
  const [isEditing, setEditing] = useState(false)
  const [writeError, setWriteError] = useState<Error>()
  const close = (): void => {
    setEditing(false)
    setWriteError(undefined)
  }
  const save = async (edited: string): Promise<void> => {
    try {
      // The other settings can have changed since this page loaded them.
      const loaded = membersOf(json!)
      const changed = [...membersOf(edited)].filter(([name, value]) => loaded.get(name) !== value)
      const members = changed.map(([name, value]) => `${JSON.stringify(name)}:${value}`)
      const response = await call('cluster/settings')
      const [current, etag] = [membersOf(await response.text()), response.headers.get('etag')]
      const [conflict] = changed.find(([name]) => current.get(name) !== loaded.get(name)) ?? []
      if (conflict !== undefined) throw new Error(`Another caller has changed "${conflict}". Copy your text, then reload the page.`)
      await call('cluster/settings', { method: 'PUT', body: `{${members.join()}}`, headers: etag === null ? {} : { 'if-match': etag } })
      close()
      reload()
    } catch (reason) {
      setWriteError(reason as Error)
    }
  }
  return (
    <section>
      <div class='heading'>
        <h2>Cluster settings</h2>
        {!isEditing && json !== undefined && <button onClick={() => setEditing(true)}>Edit</button>}
      </div>
      <Failure error={writeError ?? error} />
      {json !== undefined && (isEditing
        ? <ValueEditor label='Cluster settings' json={json} onSave={save} onCancel={close} />
        : <ValueView json={json} />)}
    </section>
  )
}

/** The rights of each user, as in the files of this node. */
function PermissionsSection () {
  const { permissive } = useCaller()
  const { value, error } = useLoaded((signal) => get<Callers>('access', signal), [])
  return (
    <section>
      <h2>Permissions</h2>
      {permissive && (
        <Notice kind='warning'>
          These rights apply after <code>changewell auth enforce</code>. Until then, every caller has all permissions.
        </Notice>
      )}
      <Failure error={error} />
      {value !== undefined && (
        <Table
          label='Permissions' headings={['Identity', 'Rights']}
          rows={value.identities.map((caller) => [caller.identity ?? 'anonymous', <RightsView key='rights' rights={caller} />])}
        />
      )}
    </section>
  )
}
