/**
 * The full scan that recounts the usage of a quota *account*, such as a team or a user
 * (`accounts.ts`). It reads all that the cluster has of the account, and adds it up.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import type { Peer } from '../../store/api/peer.ts'
import { textOf, utf8 } from '../../store/support/text.ts'
import { majorityOf } from '../agree/paxos.ts'
import { isHistory } from '../keys/history-names.ts'
import type { NamesUnder } from '../members/erasing.ts'
import { listOf, teamOfName } from '../model/ids.ts'
import type { CheckedRules } from '../model/rules.ts'
import { teamListOf } from '../members/stored.ts'
import { entryCost, isOpenToAll, partsOfAccount, type AccountName } from './accounts.ts'

export interface MeasureDependencies {
  readonly peer: Peer
  readonly rules: CheckedRules
  readonly namesUnder: NamesUnder
  readonly signal: AbortSignal
}

/**
 * The size of one page of the scan. A larger page would live long enough for V8 to move it to its
 * old generation, where the pages of a large team would pile up as garbage.
 */
const page = { limit: 128, bytesMax: 1_000_000 }
/**
 * Matches the rest of a list's name after a founder's hash.
 *
 * Ada can create (*found*) a team offline, and fill it before any server knows the team. Until one
 * does, its data is charged to her *founder's account*. To find that data, the scan uses the form
 * of such a team's id: a hash, a *generation*, a colon, and digits (`../model/ids.ts`). The hash is
 * that of her name, the generation is a number in base 36, and the digits are random. The scan's
 * prefix ends with the hash, and this pattern matches what follows: any generation, the backslash
 * that escapes the colon in a list's name, and then a separator or the end.
 */
const anyGeneration = /^[\da-z]{1,7}\\([:/]|$)/

/**
 * Turns a list's name into a string. The name is a collection's name, and then perhaps `:` or `/`
 * and a scope. Only the collection's name is decoded as UTF-8. The rest may be any bytes, and
 * becomes one character for each byte, which is enough to tell which account the list belongs to.
 */
export const nameText = (name: Uint8Array): string => {
  const bytes = toMapKey(name)
  const end = bytes.search(/[:/]|$/)
  return (textOf(name.subarray(0, end)) ?? '') + bytes.slice(end)
}

/** The users of a team with their roles. A team that is deleted, or was never founded, has none. */
export async function rolesIn(peer: Peer, team: string): Promise<ReadonlyMap<string, string>> {
  const { entries } = await teamListOf(peer, team).entries(majorityOf(peer).read)
  return new Map(
    entries.flatMap(({ value: { user, role } }) =>
      user === undefined || role === undefined ? [] : [[user, role] as const]
    )
  )
}

/**
 * Adds up the bytes of an account's entries, or of the history of their changes, as `what` says.
 * For a founder's account it skips the ids for which `isTeam` holds, because those teams have
 * accounts of their own.
 */
export async function measuredBytes(
  dependencies: MeasureDependencies,
  account: AccountName,
  what: 'entries' | 'history',
  isTeam: (team: string) => Promise<boolean>
): Promise<number> {
  const { peer, rules, namesUnder, signal } = dependencies
  // `rest` is a pattern that a name must match after the prefix. Only a founder's account needs
  // one.
  const rest = account.startsWith('founder:') ? anyGeneration : undefined
  const prefixes = prefixesOf(rules, account).filter(
    name => isHistory(name) === (what === 'history')
  )
  let bytes = 0
  for (const prefix of prefixes)
    for (const kind of ['lists', 'keys'] as const)
      for await (const name of namesUnder(peer, kind, utf8(prefix), signal, rest)) {
        const team = rest && teamOfName(toMapKey(name))
        if (team !== undefined && (await isTeam(team))) continue
        if (kind === 'lists') bytes += await bytesOfList(dependencies, name)
        else bytes += entryCost(name, (await peer.get(name, optionsOf(dependencies))).values)
      }
  return bytes
}

function prefixesOf(rules: CheckedRules, account: AccountName): readonly string[] {
  const [kind, id] = partsOfAccount(account)
  if (kind === 'public') return [...rules.public.keys()].filter(name => isOpenToAll(rules, name))
  const names = kind === 'user' ? rules.private.keys() : rules.teamCollections
  return [...names].map(name => listOf(name, id))
}

const optionsOf = ({ peer, signal }: MeasureDependencies): object => ({
  ...majorityOf(peer).read,
  signal
})

async function bytesOfList(dependencies: MeasureDependencies, list: Uint8Array): Promise<number> {
  let bytes = 0
  let from: Uint8Array | undefined
  do {
    const read = await dependencies.peer.range(list, { ...optionsOf(dependencies), ...page, from })
    for (const { key, values } of read.entries) bytes += entryCost(key, values)
    from = read.next
  } while (from !== undefined)
  return bytes
}
