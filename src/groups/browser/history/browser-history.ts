/**
 * Implements the option `history` of `openGroups`. It plugs the signed history (`groups/history/`)
 * into a browser's groups: each peer that starts gets a recorder, which signs with the key of this
 * device's person.
 *
 * A recorder stores a signed *record* of each change. While the user types, the recorder holds the
 * record back until she pauses. A *flush* makes it store the record at once.
 * `../device/features.ts` says when each hook is called.
 */
import { assert } from '../../../dynamo/core/errors.ts'
import type { GroupHistoryCalls } from '../../api/history.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { GroupHistory } from '../../history/group-history.ts'
import { realEnvironment } from '../../../store/support/environment.ts'
import { reasonOf } from '../../../store/support/text.ts'
import type { AttachableFeature } from '../device/features.ts'
import { groupSigning } from '../../people/cards/signing.ts'
import { consoleLogger } from '../../../store/support/console-logger.ts'

export const browserHistory: AttachableFeature<GroupHistoryCalls> & {
  readonly feature: 'history'
} = {
  feature: 'history',
  attach: ({ people, options }) => {
    assert(people !== undefined, 'openGroups refuses history without people')
    const history = new GroupHistory()
    const flush = (peer: Peer): Promise<undefined> => history.flush(peer).then(() => undefined)
    return {
      calls: { keep: history.keep },
      // This `record` is no record of a change, but the row that the browser stores for the group.
      started: (record, peer) => {
        history.started(peer, {
          signing: groupSigning(people.host, record),
          environment: realEnvironment,
          warn: (message, error) =>
            (options.logger ?? consoleLogger).warn(message, { reason: reasonOf(error) })
        })
        flushWhenHidden(peer, flush)
      },
      relinked: () => undefined,
      needsPeer: async () => false,
      flush,
      beforeStop: flush,
      forget: async () => undefined
    }
  }
}

/**
 * A browser may close a hidden page without a further event. So the record that is being held back
 * is flushed as soon as the page's visibility changes.
 */
function flushWhenHidden(peer: Peer, flush: (peer: Peer) => Promise<unknown>): void {
  // A worker has no document.
  if (typeof document === 'undefined') return
  const running = new AbortController()
  document.addEventListener('visibilitychange', () => void flush(peer), { signal: running.signal })
  peer.stopped().subscribe(reason => reason && running.abort())
}
