/**
 * Finds out whether another tab of this site runs a group's peer, so that `groups.sync()` leaves
 * that group to it. The tab that runs a peer holds a Web Lock with the name of the peer's database,
 * and listens on a BroadcastChannel of that name.
 */
import { webOrigin } from '../../../adapters/system/web-origin.ts'
import { realEnvironment } from '../../../store/support/environment.ts'
import { pause } from '../../../store/support/pause.ts'

/**
 * How long a tab has to answer the ping. A busy tab may answer too late, and the asking tab then
 * opens the group itself. That does no harm: the tabs of a site share one peer, so the asking tab
 * uses the busy tab's peer.
 */
const answerMsMax = 2000

/**
 * The tabs that share a peer greet each other with the version of their release, so that the newest
 * release runs the peer (`election.ts`). When the running tab gets a `hello` from an older release,
 * it answers with its own version, and keeps its peer. So a `hello` with the oldest possible
 * version always gets an answer and changes nothing, which makes it a ping.
 */
const ping = { type: 'hello', version: '0.0.0' } as const

/**
 * True if some tab runs the peer of this database. Its lock alone does not prove that, because Safari
 * suspends a tab and leaves it the lock. So the tab must also answer.
 */
export async function isRunning(database: string): Promise<boolean> {
  if (!(await isLocked(database))) return false
  const answered = new AbortController()
  const channel = webOrigin.openChannel(database, ({ version }: { readonly version: string }) => {
    // A message with the ping's own version is another tab's ping, and no answer.
    if (version !== ping.version) answered.abort()
  })
  channel.post(ping)
  await pause(realEnvironment, answerMsMax, answered.signal)
  channel.close()
  return answered.signal.aborted
}

export async function isLocked(name: string): Promise<boolean> {
  const { held = [] } = await navigator.locks.query()
  return held.some(lock => lock.name === name)
}
