/**
 * Refuses a deploy that drops a role which members still have. A membership stores its role by
 * name. So if `admin` became `owner`, Ada would lose her team's data, her offline edits would be
 * refused, and her team would have no admin.
 *
 * Each set of role names that has passed is stored, and is not checked again. So an ordinary start
 * reads no team. And a rollback always starts, even if Ben has got a role of the later deploy.
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'
import { set } from '../../store/crdt/data-types.ts'
import { majorityOf } from '../agree/paxos.ts'
import { reservedKeys } from '../keys/reserved-keys.ts'
import { hashOf } from '../model/ids.ts'
import { checkedRules, type AppRules, type CheckedRules } from '../model/rules.ts'
import { allTeamsOf } from './stored.ts'

/** How long a start waits for each request. During an outage it goes on without the check. */
const timeoutMs = 3000

/** @throws `ERR_OPTIONS` if a member has a role that `declared` lacks */
export async function mustKeepRolesInUse(
  peer: Peer,
  declared: AppRules | undefined,
  warn: (text: string) => void
): Promise<void> {
  const roles = declared && checkedRules(declared).roles
  if (roles === undefined || roles.size === 0) return
  const passed = peer.collection(reservedKeys.modelFields, { of: set() })
  const names = hashOf(JSON.stringify([...roles.keys()].toSorted()))
  let dropped: ReadonlyMap<string, string>
  try {
    // A stale copy only costs a needless check.
    const { value = [] } = await passed.get('roles', { timeoutMs })
    if (value.includes(names)) return
    dropped = await droppedRoles(peer, roles)
    if (dropped.size === 0)
      await passed.update('roles', (old = []) => [...old, names], { timeoutMs })
  } catch (error) {
    if (!isStoreError(error)) throw error
    warn(`The next start checks whether a member's role was dropped: ${error.message}`)
    return
  }
  if (dropped.size > 0) throw droppedError(dropped)
}

/** Each role that a member has and `roles` lacks, with the id of one such team. */
async function droppedRoles(
  peer: Peer,
  roles: CheckedRules['roles']
): Promise<ReadonlyMap<string, string>> {
  const dropped = new Map<string, string>()
  const page = { ...majorityOf(peer).read, limit: 200, timeoutMs }
  let from: Uint8Array | undefined
  do {
    const { entries, next } = await allTeamsOf(peer).entries({ ...page, from })
    for (const { id, value } of entries)
      for (const { role } of value.members) if (!roles.has(role)) dropped.set(role, id)
    from = next
  } while (from !== undefined)
  return dropped
}

function droppedError(dropped: ReadonlyMap<string, string>): StoreError {
  const roles = [...dropped].map(
    ([role, team]) => `${JSON.stringify(role)}, as in the team ${team}`
  )
  return new StoreError(
    'ERR_OPTIONS',
    `Members have a role that the app no longer declares: ${roles.join('; ')}. They would lose ` +
      'all access. Declare it again, give them another role with mesh.teams.add, and then drop ' +
      'it. mesh.teams.all lists the members. To let a role allow nothing, declare it as {}.'
  )
}
