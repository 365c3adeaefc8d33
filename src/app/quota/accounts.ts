/**
 * Quota accounts: says to which team or user (the *account*) a list, a key or a group of files is
 * charged, and what an entry costs. A page can fill a new team offline, before a server knows that
 * team. Until then, the data is charged to its *founder*.
 */
import { maximalSiblings, type WholeRecord } from '../../dynamo/core/versions/record.ts'
import type { CheckedWrite } from '../../dynamo/core/write-check.ts'
import { withoutHistory } from '../keys/history-names.ts'
import { teamOfName } from '../model/ids.ts'
import type { CheckedRules } from '../model/rules.ts'

/**
 * A team's account is named by its id. A user's is named by her escaped name, which is also her
 * scope in a private collection (`userGroup`). A founder's is named by the hash of her name, and is
 * charged for her teams that no server knows yet.
 */
export type AccountName = `${'team' | 'user' | 'founder'}:${string}` | 'public:'
type AccountKind = 'team' | 'user' | 'founder' | 'public'

export function partsOfAccount(name: AccountName): readonly [AccountKind, id: string] {
  const colon = name.indexOf(':')
  return [name.slice(0, colon) as AccountKind, name.slice(colon + 1)]
}

/** The row of an entry takes about this much beside its key and its value. */
const keyCostBytes = 256

export const keyCost = (key: Uint8Array): number => keyCostBytes + key.length

export function entryCost(key: Uint8Array, values: readonly { readonly length: number }[]): number {
  return values.length === 0 ? 0 : values.reduce((sum, { length }) => sum + length, keyCost(key))
}

export const valuesOf = (record: WholeRecord): readonly Uint8Array[] =>
  maximalSiblings(record).flatMap(({ value }) => (value === undefined ? [] : [value]))

export const growthOf = ({ key, before, after }: CheckedWrite): number =>
  entryCost(key, valuesOf(after)) - entryCost(key, valuesOf(before))

/**
 * Returns the account of a list, a key or a group of files of this name. A team's data is usually
 * charged to that team. The exception is a team that a page has created, whose id contains its
 * founder's hash. It is charged to the founder until `isTeam` says that a server knows it. An id
 * that a back end has chosen has no such hash.
 */
export function accountOf(
  rules: CheckedRules,
  name: string,
  isTeam: (team: string) => boolean
): AccountName | undefined {
  // A name is COLLECTION:SCOPE, which a subscope or an id may follow. So `jobs:acme`,
  // `jobs:acme:2027` and `jobs:acme/photos` all give the collection `jobs` and the scope `acme`.
  // The name `news` gives the collection `news` and an empty scope.
  const [, collection = '', scope = ''] = /^([^:/]*)(?::([^:/]*))?/.exec(name) ?? []
  if (isOpenToAll(rules, collection)) return 'public:'
  if (rules.private.has(collection)) return scope === '' ? undefined : `user:${scope}`
  if (!rules.teamCollections.has(collection)) return undefined
  const team = teamOfName(name)
  // A team id that a page has made looks like `3k9x0a7qzm41c8e5t2b0:f81hd02k`, in base 36. Its
  // first 19 digits are the founder's hash. Up to 7 digits of her *generation* follow, here `0`.
  // That is an epoch number: she may write under the ids of her present generation, and a new
  // generation revokes that right (`../model/ids.ts`). The digits after the colon are random.
  //
  // In a name, that colon is escaped: `jobs:3k9x0a7qzm41c8e5t2b0\:f81hd02k`. The pattern above
  // stops at any colon, so `scope` is `3k9x0a7qzm41c8e5t2b0\`, with the backslash at its end.
  const founder = /^([\da-z]{19})[\da-z]{1,7}\\$/.exec(scope)?.[1]
  // A name with a founder's prefix is charged to her even if the rest is no valid id of a team.
  if (founder !== undefined && (team === undefined || !isTeam(team))) return `founder:${founder}`
  return team === undefined ? undefined : `team:${team}`
}

/** True for a public collection in which users may do more than read. */
export const isOpenToAll = (rules: CheckedRules, collection: string): boolean =>
  (rules.public.get(withoutHistory(collection)) ?? 'read') !== 'read'

/**
 * Returns the quota that the model declares for an account, if any. A founder's account has the
 * quota of one team, for all her teams that no server knows yet.
 */
export function declaredBytesMax({ space }: CheckedRules, name: AccountName): number | undefined {
  const [kind] = partsOfAccount(name)
  return space?.[`${kind === 'founder' ? 'team' : kind}BytesMax`]
}

const subjects = {
  team: 'This team has',
  user: 'Your private data has',
  founder: 'Your teams that are not founded yet have',
  public: 'The public data has'
}

export function fullReason(name: AccountName, bytesMax: number): string {
  const [kind] = partsOfAccount(name)
  const size =
    bytesMax < 1e6 ? `${bytesMax} bytes` : `${Number((bytesMax / 1e6).toPrecision(4))} MB`
  return `${subjects[kind]} no room for this within the bound of ${size}. Delete something, and try again.`
}
