/**
 * Decides which traces a move leaves at its source (`dynamo/core/move-traces.ts`). That is up to the
 * running peer, because it has the ticket.
 */
import { keyBytesMax } from '../../../dynamo/core/limits.ts'
import { addressListOf, moveTombstone } from '../../../dynamo/core/move-traces.ts'
import { itemKey } from '../../../dynamo/core/ring/two-part-key.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { EntryPath } from '../../support/forwarding-address.ts'
import { utf8 } from '../../support/text.ts'

export interface MoveRoute {
  readonly from: EntryPath
  readonly to: EntryPath
}

export interface Traces {
  /** The `expiresAtMs` of the tombstone. With 0, it is that of a plain delete. */
  readonly tombstone: number
  /** The key of the forwarding address, if the move leaves one. */
  readonly addressKey?: Uint8Array
}

const keyOf = ([list, id]: EntryPath): Uint8Array => itemKey(utf8(list), utf8(id))
const firstScopeOf = ([list]: EntryPath): string | undefined => /:(?:\\.|[^:])*/.exec(list)?.[0]

export function tracesOf(
  { options, tickets }: Pick<Run, 'options' | 'tickets'>,
  { from, to }: MoveRoute
): Traces {
  // Under access rules, the first scope is the team or the user, unless one grant covers both
  // places. Ben's team must not learn the name of the team to which Ada has taken a job.
  const staysWithSameUsers =
    options.authorities.length === 0 ||
    firstScopeOf(from) === firstScopeOf(to) ||
    tickets?.hasGrantOverBoth(keyOf(from), keyOf(to)) === true
  if (!staysWithSameUsers) return { tombstone: moveTombstone.closed }
  const [list, id] = from
  const addressKey = keyOf([addressListOf(list), id])
  // A move needs no grant for its address. An exact grant, for one, does not cover that.
  const mayLeaveAddress =
    id !== '' &&
    addressKey.length <= keyBytesMax &&
    tickets?.grants('write', addressKey) !== false &&
    tickets?.grants('read', addressKey) !== false
  return mayLeaveAddress ? { tombstone: moveTombstone.followed, addressKey } : { tombstone: 0 }
}
