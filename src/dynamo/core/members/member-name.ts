/**
 * Resolves a member name typed by a user. Peer ids are long and all begin alike, so the tables of
 * the command line show only their last characters. A command takes the full id, or a unique prefix
 * or suffix.
 *
 * Current members take precedence: one that left long ago cannot make a name ambiguous.
 */
import { StoreError } from '../errors.ts'
import type { MemberRecord } from './member-record.ts'
import { isGone } from './member-status.ts'

export type Named = Pick<MemberRecord, 'status'> & { readonly peerId: string }

/** Minimum length of a partial peer id: shorter ones match by chance. */
export const memberNameMin = 6
/** Candidates that an error lists. */
const candidatesMax = 8

/**
 * The member that `name` stands for.
 *
 * @throws `ERR_MEMBER_UNKNOWN` when there is none, `ERR_MEMBER_AMBIGUOUS` when there are several
 */
export function memberNamed<Member extends Named>(
  members: readonly Member[],
  name: string
): Member {
  const exact = members.find(({ peerId }) => peerId === name)
  if (exact !== undefined) return exact
  // A peer id that was copied from a table begins with an ellipsis.
  const part = name.trim().replace(/^(…|\.{3})/, '')
  const matches =
    part.length < memberNameMin
      ? []
      : members.filter(({ peerId }) => peerId.startsWith(part) || peerId.endsWith(part))
  const present = matches.filter(({ status }) => !isGone(status))
  const candidates = present.length > 0 ? present : matches
  const [found, another] = candidates
  if (found === undefined) throw unknown(name)
  if (another !== undefined) throw ambiguous(name, candidates)
  return found
}

function unknown(name: string): StoreError {
  const hint =
    name.length < memberNameMin
      ? `A part of a peer id needs at least ${memberNameMin} characters.`
      : 'See the list of members.'
  return new StoreError(
    'ERR_MEMBER_UNKNOWN',
    `No member has the peer id ${JSON.stringify(name)}, ` +
      `nor one that begins or ends like this. ${hint}`,
    {
      details: { name }
    }
  )
}

function ambiguous(name: string, matches: readonly Named[]): StoreError {
  const candidates = matches.slice(0, candidatesMax).map(({ peerId }) => peerId)
  const rest = matches.length > candidatesMax ? ` and ${matches.length - candidatesMax} more` : ''
  return new StoreError(
    'ERR_MEMBER_AMBIGUOUS',
    `${JSON.stringify(name)} may mean ${matches.length} members: ` +
      `${candidates.join(', ')}${rest}. Give more of the peer id.`,
    { details: { name, candidates } }
  )
}
