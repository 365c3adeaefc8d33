/**
 * Writes and reads a group's invite link: `#secret=SECRET&relay=URL&replicas=all&check=CHECKSUM`.
 * It may have further fields, each with a checksum of its own:
 *
 * - `replaces=HASH-HASH-CHECKSUM` names the earlier links that this one replaces.
 * - `first=CLUSTER-CHECKSUM` is the cluster of the group's first link. `encrypted` values are bound
 *   to that name, so a later link needs it to decrypt them. The field is never used to choose which
 *   storage to open, because a forger can put any name there.
 * - `roster=OWNER-CHECKSUM` names the owner of a group with people (`groups/people`).
 *
 * The link does not name its cluster, whose name is derived from the secret instead. Otherwise Eve
 * could send Ada a link with the name of Ada's group and Eve's secret, and Ada's page would open
 * that group's storage and replicate it to Eve. Without the checksum, a link with one wrong letter
 * would lead into an empty group, which looks like a group whose members are away.
 *
 * Links arrive by mail and chat, which wrap them, repeat them and add text to them. Much of the
 * reading undoes that (`link-fields.ts`).
 */
import { fromHex, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../../dynamo/core/bytes/hash.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { replicasMax } from '../../../dynamo/core/limits.ts'
import { inviteClusterOf } from '../../../dynamo/core/members/invite-cluster.ts'
import { OptionReader } from '../../support/option-reader.ts'
import { kindOf, utf8 } from '../../support/text.ts'
import type { Invite, InviteOptions, NamedInvite } from '../../api/invite.ts'
import { relaysOption } from '../input/relays.ts'
import {
  apartFromRoute,
  fieldsOf,
  fragmentOf,
  inviteError,
  linkWith,
  type Field
} from './link-fields.ts'
import { namedFields } from './named-invite.ts'

/** The checksum detects accidents only. A forger can compute it. */
const checksumBytes = 4
/**
 * Finds a field of an invite in a link's fragment, also if the start or the end of the fragment is
 * damaged, or all of it is percent-escaped.
 */
const INVITE_FIELD = /(?:^|&|%26)(?:secret|replicas|join)(?:=|%3D)/i
/**
 * Recognises an invite that follows a hash router's route, and whose end is cut off. It looks at
 * the secret's value too, because an app may have a field `secret` of its own.
 */
const INVITE_START = /secret=(?:view-[\da-f]{8}|(?:\w{5}-){4}\w{5}&(?:amp;)?relay)/
const INVITE_CLUSTER = /^group-[\da-f]{32}$/
const ROSTER = /^[\da-f]{64}$/
/** How the value of each further field begins, which tells it from an app's field of that name. */
const SHAPES = {
  roster: /^[\da-f]{64}-/,
  first: /^group-[\da-f]{32}-/,
  replaces: /^(?:[\da-f]{16}-)+[\da-f]{8}/
} as const

/** How many earlier links an invite names, each by a hash. More would crowd its QR code. */
export const replacedLinksMax = 8
export const linkHashBytes = 8

/** Checks the options, and derives the name of the cluster. */
export function inviteOf(secret: string, options: InviteOptions): Invite {
  const reader = new OptionReader('invite options', options, ['relays', 'replicas'])
  const relays = relaysOption(reader, [secret])
  if ([reader.get('relays') ?? []].flat().length === 0)
    reader.problem('ERR_OPTIONS', 'relays is missing: give the URL that "dynamesh relay" prints')
  const replicas =
    reader.get('replicas') === 'all' ? 'all' : reader.integer('replicas', undefined, 1, replicasMax)
  reader.finish()
  return { cluster: inviteClusterOf(secret), secret, relays, replicas: replicas ?? 'all' }
}

/**
 * Reads the invite of a link, or of its fragment. Returns `undefined` if the link has none. Line
 * breaks in the link, a hash router's route before its fields, and words, a query or the app's
 * own fields after them do no harm.
 *
 * @throws `ERR_INVITE` if the link is cut short or damaged, with a message that quotes none of it
 * @example const invite = readInvite(location.hash) ?? createInvite({ relays: 'https://relay.example' })
 */
export function readInvite(link: string | URL): Invite | undefined {
  const fragment = fragmentOf(link)
  // A pasted link may have a hash router's route before its fields, or may be repeated. So the
  // fragment is parsed in three ways: as it is, without the route, and without repeats too. The
  // first result with a valid checksum is used.
  const plain = fieldsOf(fragment)
  const routeless = fieldsOf(apartFromRoute(fragment))
  const fields = [plain, routeless, withoutRepeats(routeless)].find(hasValidChecksum)
  // This tells a damaged invite, which is an error, from a link that has no invite at all.
  const isInvite = plain.has('secret') || INVITE_FIELD.test(fragment) || INVITE_START.test(fragment)
  if (!isInvite) return undefined
  if (plain.has('cluster'))
    throw inviteError('names its cluster, so it is not from createInvite. Ask for a new link.')
  if (fields === undefined) throw damagedError()
  const replaces = optionalFieldIn(fields, 'replaces')
  const firstCluster = optionalFieldIn(fields, 'first')?.join('-')
  const roster = optionalFieldIn(fields, 'roster')?.join('-')
  if (roster !== undefined && !isOwnerId(roster)) throw damagedError()
  const replicas = fields.get('replicas')
  try {
    const invite = inviteOf(fields.get('secret') ?? '', {
      relays: fields.getAll('relay'),
      replicas: replicas === 'all' ? 'all' : Number(replicas)
    })
    return checkedInvite('readInvite', {
      ...invite,
      ...(replaces && { replaces }),
      ...(firstCluster && { firstCluster }),
      ...(roster && { roster })
    })
  } catch {
    // The cause is left out, because it may quote a part of the link.
    throw inviteError('has a secret, relays or replicas that cannot be used. Ask for a new link.')
  }
}

/**
 * A link to `page` that has the whole invite in its fragment, which a browser sends to no server.
 * Whoever has the link may read and write everything, unless it is of a `readOnlyInvite`.
 *
 * @example console.log(inviteLink('https://list.example', createInvite({ relays: 'https://relay.example' })))
 */
export function inviteLink(page: string | URL, invite: Invite | NamedInvite): string {
  if (isNamed(invite)) return linkWith(page, namedFields(invite))
  const { secret, relays, replicas, replaces, firstCluster, roster } = checkedInvite(
    'inviteLink',
    invite
  )
  return linkWith(page, [
    ['secret', secret],
    ...relays.map((relay): Field => ['relay', relay]),
    ['replicas', String(replicas)],
    ...optionalField('replaces', replaces),
    ...optionalField('first', firstCluster?.split('-')),
    ...optionalField('roster', roster?.split('-')),
    ['check', checksumOf([secret, String(replicas), ...relays])]
  ])
}

/** Returns a copy of the argument of a public `call`, with only the fields of an invite. */
export function checkedInvite(call: string, given: Invite): Invite {
  if (typeof given !== 'object' || given === null)
    throw new StoreError('ERR_OPTIONS', `${call} takes an invite, got ${kindOf(given)}.`)
  const { secret, relays, replicas, replaces, firstCluster, roster } = given
  if (roster !== undefined && !isOwnerId(roster))
    throw new StoreError(
      'ERR_OPTIONS',
      "roster must be as a group's invite has it. Give a field of your own another name."
    )
  if (firstCluster !== undefined && !INVITE_CLUSTER.test(firstCluster))
    throw new StoreError('ERR_OPTIONS', 'firstCluster must be the cluster of an invite.')
  const invite = {
    ...inviteOf(secret, { relays, replicas }),
    ...(firstCluster && { firstCluster }),
    ...(roster && { roster })
  }
  if (invite.cluster !== given.cluster)
    throw new StoreError(
      'ERR_OPTIONS',
      'The cluster of an invite is derived from its secret, so neither can be changed. createInvite makes a new pair.'
    )
  if (replaces === undefined) return invite
  if (!areLinkHashes(replaces))
    throw new StoreError('ERR_OPTIONS', 'replaces must be as replaceInvite has made it.')
  return { ...invite, replaces: [...replaces] }
}

function isOwnerId(given: unknown): given is string {
  return typeof given === 'string' && ROSTER.test(given)
}

function areLinkHashes(given: unknown): boolean {
  const isHash = (hash: unknown): boolean =>
    typeof hash === 'string' && fromHex(hash)?.length === linkHashBytes
  return Array.isArray(given) && given.length <= replacedLinksMax && given.every(isHash)
}

function isNamed(invite: unknown): invite is NamedInvite {
  return typeof invite === 'object' && invite !== null && 'join' in invite && !('relays' in invite)
}

/**
 * Drops all fields after the first `check`. A mail program may show a link twice, as `LINK<LINK>`,
 * which would double its relays. A text with two different links stays as it is, and is refused,
 * because nothing says which one is meant.
 */
function withoutRepeats(fields: URLSearchParams): URLSearchParams {
  if (new Set(fields.getAll('secret')).size > 1) return fields
  return new URLSearchParams([...fields].slice(0, [...fields.keys()].indexOf('check') + 1))
}

/** The checksum has a fixed length and ends the link, so any text may follow it. */
function hasValidChecksum(fields: URLSearchParams): boolean {
  const check = fields.get('check')?.slice(0, 2 * checksumBytes)
  const summed = ['secret', 'replicas'].map(name => fields.get(name) ?? '')
  return check === checksumOf([...summed, ...fields.getAll('relay')])
}

/**
 * Writes a field that not every link has. It has a checksum of its own, because the `check` of a
 * link covers only the secret, the replicas and the relays.
 */
function optionalField(name: string, parts: readonly string[] | undefined): readonly Field[] {
  return parts === undefined ? [] : [[name, [...parts, checksumOf(parts)].join('-')]]
}

/**
 * Reads an {@link optionalField}. An app may add a field of the same name, as in `&first=Ada`. So
 * the invite's field is recognised by its shape or, if it is damaged, by its place between
 * `replicas` and `check`.
 */
function optionalFieldIn(
  fields: URLSearchParams,
  name: keyof typeof SHAPES
): readonly string[] | undefined {
  const names = [...fields.keys()]
  const inOurPlace = [...fields].slice(names.indexOf('replicas'), names.indexOf('check'))
  const value =
    fields.getAll(name).find(each => SHAPES[name].test(each)) ??
    new URLSearchParams(inOurPlace).get(name)
  const parts = value?.split('-')
  const checksum = parts?.pop()
  if (parts !== undefined && checksum !== checksumOf(parts)) throw damagedError()
  return parts
}

function checksumOf(values: readonly string[]): string {
  const parts = ['dynamesh invite checksum', ...values]
  return toHex(sha256(utf8(JSON.stringify(parts))).subarray(0, checksumBytes))
}

function damagedError(): StoreError {
  return inviteError('is cut short or damaged. Ask for the whole link.')
}
