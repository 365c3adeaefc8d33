/** Follows the feed of a list from inside the running peer. */
import { StoreError } from '../../core/errors.ts'
import type { Watchers } from '../engine/reporter.ts'
import type { Run } from '../engine/run.ts'
import type { FeedOptions, ListFeed } from './feed-page.ts'

/** A feed outlives the loss of a storage, so it asks for the current `run` each time. */
export interface FollowingPeer {
  readonly run: Run
  readonly watchers: Watchers
  readonly isStopped: boolean
}

/** `list` is the name of the list, as in `CheckedRange.list`. */
export function followList(_peer: FollowingPeer, _list: Uint8Array, _options: FeedOptions = {}): ListFeed {
  throw new StoreError('ERR_INTERNAL', 'Owners do not serve feeds yet.')
}
