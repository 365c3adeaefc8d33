/**
 * Erases the lists and files of deleted teams. The work waits in a durable queue, so it delays no
 * user's actions, and any back end resumes it after a crash.
 */
import { cutoffGraceMs } from '../../dynamo/core/limits.ts'
import { grantsKey } from '../../dynamo/core/members/grants.ts'
import { itemKey } from '../../dynamo/core/ring/two-part-key.ts'
import type { Peer } from '../../store/api/peer.ts'
import { utf8 } from '../../store/support/text.ts'
import { writingAs } from '../../store/extension/write-author.ts'
import { majorityOf } from '../agree/paxos.ts'
import { listOf, randomDigits } from '../model/ids.ts'
import { processQueue, type Worker } from '../runtime/durable-queue.ts'
import type { Memberships } from './memberships.ts'
import { erasingOf } from './stored.ts'
import type { ServeTeamsOptions } from './types.ts'

/**
 * Lists the names of the lists, or of the plain keys, that a grant for `prefix` covers. `rest`
 * matches what may follow the prefix, which by default is a separator or nothing. The platform
 * provides this function.
 */
export type NamesUnder = (
  peer: Peer,
  kind: 'lists' | 'keys',
  prefix: Uint8Array,
  signal: AbortSignal,
  rest?: RegExp
) => AsyncIterable<Uint8Array>

export interface EraserDependencies extends Pick<ServeTeamsOptions, 'files'>, Worker {
  readonly memberships: Memberships
  readonly namesUnder: NamesUnder
}

/**
 * How long an erasure waits for the last writes of a deleted team's members. Their revoked tickets
 * stay valid for a grace period. One more second is for a write that was sent just before that
 * period ended.
 */
export const lastWritesMs: number = cutoffGraceMs + 1000

/** Runs until the signal aborts. */
export function eraseDeletedTeams(dependencies: EraserDependencies): void {
  const { memberships } = dependencies
  // For each queued team: `begin` runs, then the queue waits `waitMs`, and then `finish` runs.
  processQueue(
    {
      list: erasingOf(memberships.peer),
      begin: team => close(memberships, team),
      waitMs: lastWritesMs,
      finish: team => erase(dependencies, team)
    },
    dependencies
  )
}

/**
 * Makes sure that the team is deleted and has no members. The back ends agree on a team's state by
 * consensus (`agree`), and then copy that state to the stored lists that say who is in the team
 * (`settle`). A crash may have cut that copying short. And after a restore from a backup, the team
 * may be in this queue although its agreed state is not deleted. So both steps are repeated.
 */
async function close(memberships: Memberships, team: string): Promise<void> {
  const { refusal } = await memberships.agree(team, { type: 'delete' }, undefined, randomDigits())
  if (refusal === undefined) await memberships.settle(team, [])
}

async function erase(dependencies: EraserDependencies, team: string): Promise<void> {
  const { peer, rules } = dependencies.memberships
  for (const name of rules.teamCollections) await eraseGroup(peer, listOf(name, team), dependencies)
  await dependencies.memberships.forget(team)
}

/**
 * Erases the list `scope` with its subscopes, shared text and files. The id of a team and the
 * escaped name of a user have no slash, so `jobs:acme/photos` is Acme's too. A scope that the app
 * names may have one: `photos:ada/work` can be the list of the user `ada/work`. So without
 * `pastSlash`, only what a grant for `scope` covers is erased.
 */
export async function eraseGroup(
  peer: Peer,
  scope: string,
  { namesUnder, files, signal }: Pick<EraserDependencies, 'namesUnder' | 'files' | 'signal'>,
  { pastSlash } = { pastSlash: true }
): Promise<void> {
  const options = { w: majorityOf(peer).write.w, signal }
  const grants = [{ prefix: utf8(scope), read: true, write: false }]
  const isCovered = (list: Uint8Array): boolean =>
    pastSlash || grantsKey(grants, 'read', itemKey(list, utf8('any')))
  await writingAs({ via: 'erasure' }, async () => {
    for await (const list of namesUnder(peer, 'lists', utf8(scope), signal))
      if (isCovered(list)) await peer.deleteList(list, options)
    for await (const key of namesUnder(peer, 'keys', utf8(scope), signal))
      await peer.delete(key, null, { ...options, force: true })
  })
  await files?.deleteGroup(scope, { subgroups: true, pastSlash })
}
