/**
 * Makes and verifies the invitations of teams. An invitation's secret never reaches a server. It is
 * the seed of a key pair, whose public key is the invitation's id, which the team stores.
 *
 * To join, Ada sends an action with a signature of the team's id and her own user name. That action
 * is stored, and ends up in backups. If Ben reads it there, he cannot join with it, because the
 * signature is valid only for Ada's name.
 *
 * Pages import this file statically. If it were loaded on demand, a page that has stayed open
 * through a deploy would ask for a script that the server no longer has.
 */
import { ed25519 } from '@noble/curves/ed25519.js'
import { fromHex, toHex } from '../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { utf8 } from '../../store/support/text.ts'
import { isTeamId } from '../model/ids.ts'
import type { NewInvitation } from '../members/types.ts'

export interface Proof {
  readonly team: string
  readonly id: string
  readonly signature: string
}

const seedOf = (secret: string): Uint8Array => sha256(utf8(`dynamesh invitation ${secret}`))
const idOf = (secret: string): string => toHex(ed25519.getPublicKey(seedOf(secret)))
const signed = (team: string, user: string): Uint8Array =>
  utf8(JSON.stringify(['dynamesh joining 1', team, user]))

/**
 * Makes an invitation. Its `code` is the text that the invited person gets: the team's id and the
 * secret. The code has only characters that need no escaping in any part of a URL.
 */
export function newInvitation(team: string): NewInvitation {
  const secret = toHex(realEnvironment.randomBytes(16))
  return { id: idOf(secret), code: `${team.replace(':', '~')}~${secret}` }
}

/**
 * Makes the proof that `user` has an invitation. `text` is its code, or a link with one. Throws
 * `ERR_OPTIONS`, which does not repeat the text.
 */
export function proofOf(text: unknown, user: string): Proof {
  // `TEAM~SECRET` as a whole word. A colon in the team's id is written as `~` too.
  const form = /(?<![\w~-])([\w-]{1,36}(?:~[\da-z]{8})?)~([\da-f]{32})(?![\da-z])/
  const [, named = '', secret = ''] = form.exec(unescaped(String(text))) ?? []
  const team = named.replace('~', ':')
  if (!isTeamId(team))
    throw new StoreError('ERR_OPTIONS', 'This is no invitation. Check that the link is whole.')
  const signature = toHex(ed25519.sign(signed(team, user), seedOf(secret)))
  return { team, id: idOf(secret), signature }
}

/**
 * Undoes any depth of percent-encoding. A login page or a mail filter may put the link into the
 * query of another URL, once or more often. The `#` before the code then becomes `%23`, whose `23`
 * would pass for the start of the team's id.
 */
const unescaped = (text: string): string =>
  text.replaceAll(/%(?:25)*([\da-f]{2})/gi, (_, hex: string) =>
    String.fromCodePoint(Number.parseInt(hex, 16))
  )

export function isProof({ team, id, signature }: Proof, user: string): boolean {
  const key = fromHex(id)
  const bytes = fromHex(signature)
  if (key?.length !== 32 || bytes?.length !== 64) return false
  return ed25519.verify(bytes, signed(team, user), key, { zip215: false })
}

/** No user has this name, so a guest pass lets nobody join. */
const anyGuest = ''

/**
 * Makes a text that proves that somebody has an invitation, for a sign-up that is closed to all
 * others. The server checks it with `teams.isGuestPass`. Unlike the code, it lets nobody into the
 * team, so it may travel in a cookie. It is empty if `code` is no invitation.
 *
 * @example document.cookie = `guest=${guestPass(location.hash)}`
 */
export function guestPass(code: string): string {
  try {
    const { team, id, signature } = proofOf(code, anyGuest)
    return [team, id, signature].join('.')
  } catch {
    return ''
  }
}

/** The invitation that a guest pass was made from. */
export function invitationOfPass(pass: unknown): Proof | undefined {
  const [team = '', id = '', signature = ''] = String(pass).split('.')
  const proof = { team, id, signature }
  return isTeamId(team) && isProof(proof, anyGuest) ? proof : undefined
}
