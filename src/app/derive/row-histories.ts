/**
 * Finds the rows that materialized views (*derived lists*) have computed from one entry (their
 * *source*), for `eraseEntry`. A derived list with a history keeps the source's values even after
 * the row is deleted, so those histories must be erased too.
 */
import type { Peer } from '../../store/api/peer.ts'
import { hooksOf, type PeerHooks } from '../../store/extension/hooks.ts'
import { historyOfName } from '../keys/history-names.ts'
import type { CheckedModel } from '../model/checked-model.ts'
import { listOf } from '../model/ids.ts'
import { scopesOf, oneUserScope, storedScopes, type Lister } from './stored-scopes.ts'
import type { DerivedList } from './types.ts'
import { ownList, prefixOfPath } from './view.ts'

type EntryKey = readonly [list: string, id: string]

interface BackEnd extends Lister {
  readonly model: CheckedModel
  readonly signal: AbortSignal
}

interface DeriveHooks extends PeerHooks {
  rowsWithHistory?: ((source: EntryKey) => Promise<readonly EntryKey[]>) | undefined
}

export const deriveHooksOf: (peer: Peer) => DeriveHooks = hooksOf

/**
 * Returns the keys, in collections with a history, that rows of the source `[list, id]` may ever
 * have had. `derived` has the app's views, each of which reads the collection `from` and writes the
 * collection `into`. A row can be the source of another view, so this recurses for each row.
 */
export async function rowsWithHistory(
  backEnd: BackEnd,
  derived: readonly (readonly [into: string, DerivedList])[],
  [list, id]: EntryKey
): Promise<readonly EntryKey[]> {
  const { collections } = backEnd.model
  const [collection = ''] = list.split(':')
  const isFromTeams = collections.get(collection)?.audience === 'team'
  // `scope` is the source's team, or `ownList` (the empty text) for a collection outside teams.
  // `path` has the subscopes below that, such as `2027-03` in `visits.in('firm').in('2027-03')`.
  const [scope = ownList, ...path] = isFromTeams ? scopesOf(list) : [ownList, ...scopesOf(list)]
  // The recursion leaves out the views of this collection, so that a cycle of views ends.
  const others = derived.filter(([, { from }]) => from !== collection)
  const rows: EntryKey[] = []
  for (const [into, { from, subgroups }] of derived) {
    if (from !== collection || (path.length > 0 && subgroups === false)) continue
    // If a view reads several lists, a row's id begins with its source's list, as in `firm:ID`.
    const rowId = prefixOfPath([scope, ...path], isFromTeams || subgroups === true) + id
    for await (const target of targetsOf(backEnd, into, scope)) {
      if (collections.get(into)?.history !== undefined) rows.push([target, rowId])
      for (const row of await rowsWithHistory(backEnd, others, [target, rowId])) rows.push(row)
    }
  }
  return rows
}

/**
 * Yields the lists of the collection `into` that may have had a row for a source. `team` is the
 * source's team, or `ownList` if the source is outside teams.
 */
async function* targetsOf(backEnd: BackEnd, into: string, team: string): AsyncGenerator<string> {
  const { model, signal } = backEnd
  const { audience, history } = model.collections.get(into) ?? {}
  if (audience !== 'private') yield audience === 'team' ? listOf(into, team) : into
  // A private collection has a list for each user. The view's reverse index (`reverse-index.ts`)
  // tells which users have the row now, but a user who had it earlier still has it in her history.
  // So this lists all users who have a history in this collection.
  else if (history !== undefined)
    for await (const [user] of storedScopes(backEnd, historyOfName(into), oneUserScope, signal))
      yield `${into}:${user}`
}
