/**
 * Ids and names that encode ownership, so that a grant can authorise a write by its key alone. The
 * id of an *own* entry ends with its author.
 *
 * The id of a team that a page creates (*founds*) begins with the founder's hash and her
 * *generation*, an epoch number. She has a grant for that prefix, so she can fill a new team
 * offline. Starting a new generation revokes that grant (`../teams/README.md`, "Founding offline").
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { authorSuffixOf, userOfId } from '../../store/support/own-id.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { kindOf, utf8 } from '../../store/support/text.ts'
import { userInKey } from '../../store/support/user-name.ts'

const hashDigits = 19
/**
 * A longer name is replaced by its hash. The names of stored lists depend on this limit, so it
 * cannot change. It was chosen to leave space for a collection's name within 80 bytes.
 */
const userScopeLengthMax = 47
/** The hash of the founder, her generation, a colon and random digits, all in base 36. */
const foundedId = /^([\da-z]{19})([\da-z]{1,7}):[\da-z]{8}$/
const chosenId = /^\w[\w-]{0,35}$/

let lastMs = 0

/**
 * Returns the id of a new entry whose author is `user`. These ids sort by the time of their making.
 * With a `name`, the id is the same at each call, as for a user's one vote or profile. For her
 * rating of each book, use the book's id as the `name`.
 *
 * The last 50 messages of a chat are `useEntries(messages, { reverse: true, limit: 50 })`. The time
 * comes from the author's device, so a modified client can choose any time. It can also make up
 * further ids that end with its user's name, so count a vote only if
 * `id === ownId(authorOf(id), 'vote')`.
 *
 * Every id that `ownId` makes consists of a text, a `~`, and the user's name. The name is escaped
 * as by `encodeURIComponent`, with `%7E` for a `~`. A name of over 200 bytes is `=` and its
 * base64url instead.
 *
 * @example await items.put(ownId('ada'), { title: 'Tea', done: false })
 */
export function ownId(user: string, name?: string): string {
  if (name === undefined) {
    lastMs = Math.max(Math.floor(realEnvironment.wallMs()), lastMs + 1)
    return `${lastMs.toString(36).padStart(9, '0')}-${randomDigits()}${authorSuffixOf(user)}`
  }
  if (typeof name === 'string') return name + authorSuffixOf(user)
  throw new StoreError('ERR_OPTIONS', `The name of an own id must be a text, got ${kindOf(name)}.`)
}

/**
 * Returns the user that an id of `ownId` names, and `undefined` for any other id. Only that user
 * has written the entry, apart from back ends and roles that may write all entries. That holds in
 * batches, over HTTP and for encrypted entries, because the server looks only at the id.
 *
 * @example console.log(authorOf(ownId('ada')) === 'ada')
 */
export function authorOf(id: string): string | undefined {
  return typeof id === 'string' ? userOfId(id) : undefined
}

/**
 * Returns the name of a user's scope in a private collection. A user's name may have any
 * characters, so it is escaped. The result has no `:` or `/`, which separate the parts of a grant's
 * prefix.
 *
 * @example const drafts = items.in(userGroup('ada@example.com'))
 */
export function userGroup(user: string): string {
  const escaped = userInKey(user)
  return escaped.length <= userScopeLengthMax ? escaped : `=${hashOf(user)}`
}

/**
 * Hashes a name to 96 bits in base 36, which is enough that nobody can choose a name with the hash
 * of another's.
 */
export function hashOf(text: string): string {
  return digitsOf(sha256(utf8(text)).subarray(0, 12)).padStart(hashDigits, '0')
}

/** A team that a page founds has the id `FOUNDER` `GENERATION` `:` `RANDOM`. */
export function newTeamId(founder: string, generation: number): string {
  return `${generationPrefix(founder, generation)}${randomDigits()}`
}

export function generationPrefix(founder: string, generation: number): string {
  return `${hashOf(founder)}${generation.toString(36)}:`
}

/** The generation in which `user` has founded this team, if she has. */
export function generationOf(team: string, user: string): number | undefined {
  const [, founder, generation = ''] = foundedId.exec(team) ?? []
  return founder === hashOf(user) ? Number.parseInt(generation, 36) : undefined
}

/** The id of a team that a back end founds has no colon, so no generation covers it. */
export const isChosenId = (id: unknown): id is string => typeof id === 'string' && chosenId.test(id)

export const isTeamId = (id: unknown): id is string =>
  isChosenId(id) || (typeof id === 'string' && foundedId.test(id))

/** The name of the list `collection(name).in(team)`. */
export const listOf = (name: string, team: string): string => `${name}:${team.replace(':', '\\:')}`

/**
 * The team whose scope a list or a group of files is in, if its collection is one of teams. For
 * example, `jobs:acme/photos` gives `acme`.
 */
export const teamOfName = (name: string): string | undefined =>
  // The name is `COLLECTION:TEAM`, and may go on after a `:` or a `/`. The colon within the id of a
  // founded team is escaped by a backslash.
  /^[^:/]+:(\w[\w-]*(?:\\:[\da-z]{8})?)(?:[:/]|$)/.exec(name)?.[1]?.replace('\\', '')

export function randomDigits(): string {
  return digitsOf(realEnvironment.randomBytes(8)).padStart(8, '0').slice(-8)
}

const digitsOf = (bytes: Uint8Array): string => BigInt(`0x${toHex(bytes)}`).toString(36)
