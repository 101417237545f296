import type { Registry } from 'prom-client'
import { counter, gauge } from '../metrics/collectors.ts'
import type { Feed } from './feed.ts'

export function feedMetrics (registry: Registry, feed: Feed): void {
  gauge(registry, 'changewell_feed_streams', 'Open streams', () => feed.streams)
  gauge(registry, 'changewell_feed_websockets', 'Open streams that are WebSockets', () => feed.webSockets)
  gauge(registry, 'changewell_feed_blocked_readers', 'Requests that wait for a change', () => feed.waiters.size)
  gauge(registry, 'changewell_feed_tail_bytes', 'Memory used by the newest changes, which are served without disk reads', () => feed.tail.bytes)
  gauge(registry, 'changewell_feed_tail_first_revision', 'Revision of the oldest change in memory', () => feed.tail.firstRevision)
  counter(registry, 'changewell_feed_streams_ended_total', 'Closed streams by reason', ['reason'], () => (
    Object.entries(feed.ended).map(([reason, count]) => [{ reason }, count])))
}
