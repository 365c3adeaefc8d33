/**
 * Decides which *traces* a move leaves at its source. If Ada moves a job to another list while Ben
 * edits it, the traces let his edit follow the job (`dynamo/core/move-traces.ts`). There are two: a
 * tombstone that is marked as that of a move, and a *forwarding address*, which is a second key
 * that says where the job went.
 *
 * The running peer decides, because it has the ticket, whose grants say what the user may write.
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
  /** The `expiresAtMs` of the tombstone, which serves as its mark. 0 makes it a plain delete. */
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
  // The ticket may lack a grant for the address, as when it grants exactly the entry's key. The
  // move is made all the same, and leaves no traces.
  const mayLeaveAddress =
    id !== '' &&
    addressKey.length <= keyBytesMax &&
    tickets?.grants('write', addressKey) !== false &&
    tickets?.grants('read', addressKey) !== false
  return mayLeaveAddress ? { tombstone: moveTombstone.followed, addressKey } : { tombstone: 0 }
}
