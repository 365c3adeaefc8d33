/**
 * Links of the form `#secret=SECRET&relay=URL&replicas=all&check=CHECKSUM`.
 *
 * The link does not name its cluster. If it did, Eve could send Ada a link with the name of Ada's
 * group and Eve's secret, and Ada's page would open that group's storage and replicate it to Eve.
 * Without the checksum, a link with one wrong letter would lead into an empty group, which looks
 * like a group whose members are away.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../../dynamo/core/bytes/hash.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { replicasMax } from '../../../dynamo/core/limits.ts'
import { inviteClusterOf } from '../../../dynamo/core/members/invite-cluster.ts'
import { OptionReader } from '../../support/option-reader.ts'
import { kindOf, utf8 } from '../../support/text.ts'
import type { Invite, InviteOptions, NamedInvite } from '../../api/invite.ts'
import { relaysOption } from '../input/relays.ts'
import {
  fieldsOf,
  fragmentOf,
  inviteError,
  linkWith,
  withoutSentenceEnd,
  type Field
} from './link-fields.ts'
import { namedFields } from './named-invite.ts'

/** The checksum detects accidents only. A forger can compute it. */
const checksumBytes = 4
/** Matches also if the start or the end of the fragment is damaged, or all of it is escaped. */
const INVITE_FIELD = /(?:^|&|%26)(?:secret|replicas|join)(?:=|%3D)/i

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
 * breaks in the link and punctuation after it do no harm.
 *
 * @throws `ERR_INVITE` if the link is cut short or damaged, with a message that quotes none of it
 * @example const invite = readInvite(location.hash) ?? createInvite({ relays: 'https://relay.example' })
 */
export function readInvite(link: string | URL): Invite | undefined {
  const fragment = fragmentOf(link)
  const fields = fieldsOf(fragment)
  if (!fields.has('secret') && !INVITE_FIELD.test(fragment)) return undefined
  if (fields.has('cluster'))
    throw inviteError('names its cluster, so it is not from createInvite. Ask for a new link.')
  const secret = fields.get('secret') ?? ''
  const relays = fields.getAll('relay')
  const replicas = fields.get('replicas') ?? ''
  if (withoutSentenceEnd(fields.get('check') ?? '') !== checksumOf(secret, relays, replicas))
    throw inviteError('is cut short or damaged. Ask for the whole link.')
  try {
    return inviteOf(secret, { relays, replicas: replicas === 'all' ? 'all' : Number(replicas) })
  } catch {
    // The cause is left out, because it may quote a part of the link.
    throw inviteError('has a secret, relays or replicas that cannot be used. Ask for a new link.')
  }
}

/**
 * A link to `page` that has the whole invite in its fragment, which a browser sends to no server.
 * Whoever has the link may read and write everything.
 *
 * @example console.log(inviteLink('https://list.example', createInvite({ relays: 'https://relay.example' })))
 */
export function inviteLink(page: string | URL, invite: Invite | NamedInvite): string {
  if (typeof invite !== 'object' || invite === null)
    throw new StoreError('ERR_OPTIONS', `inviteLink takes an invite, got ${kindOf(invite)}.`)
  if (isNamed(invite)) return linkWith(page, namedFields(invite))
  const { cluster, secret, relays, replicas } = inviteOf(invite.secret, {
    relays: invite.relays,
    replicas: invite.replicas
  })
  if (cluster !== invite.cluster)
    throw new StoreError(
      'ERR_OPTIONS',
      'The cluster of an invite is derived from its secret, so neither can be changed. createInvite makes a new pair.'
    )
  return linkWith(page, [
    ['secret', secret],
    ...relays.map((relay): Field => ['relay', relay]),
    ['replicas', String(replicas)],
    ['check', checksumOf(secret, relays, String(replicas))]
  ])
}

function isNamed(invite: Invite | NamedInvite): invite is NamedInvite {
  return 'join' in invite && !('relays' in invite)
}

function checksumOf(secret: string, relays: readonly string[], replicas: string): string {
  const parts = ['dynamesh invite checksum', secret, replicas, ...relays]
  return toHex(sha256(utf8(JSON.stringify(parts))).subarray(0, checksumBytes))
}
