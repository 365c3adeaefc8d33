/**
 * Makes an invitation usable only once. Each invitation is a *register*, a compare-and-swap
 * document at one relay (`../formats/register.ts`).
 *
 * When Ada invites Ben, she writes an *offer* there: the group's link, encrypted for the
 * invitation's key. Ben replaces the offer by a *claim* with his public key, or an owner replaces
 * it by an *ending*, such as "withdrawn". If two devices open the invitation at once, or Ben claims
 * it while Ada withdraws it, exactly one of them wins.
 *
 * | secret      | who has it                             | what it is for                     |
 * | ----------- | -------------------------------------- | ---------------------------------- |
 * | guest's key | whoever has the invitation's link      | opens an offer, and signs a claim  |
 * | access      | those people, and the owners           | reads and writes the register      |
 * | token       | the owners, and whoever opens an offer | authenticates an offer and a claim |
 *
 * A claim needs both the guest's key and the token. A former owner, who knows the token, lacks the
 * key. Eve, who finds Ben's link after he has used it, lacks the token. She can overwrite the
 * register, but owners accept neither her claim nor her offer.
 */
import { ed25519 } from '@noble/curves/ed25519.js'
import { fromHex, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { hmacSha256 } from '../../../dynamo/core/bytes/hmac.ts'
import { isStoreError } from '../../../dynamo/core/errors.ts'
import type { MailboxPort } from '../../../dynamo/ports/mailbox.ts'
import type { Invite } from '../../../store/api/invite.ts'
import type { Role } from '../../api/people.ts'
import { checkedInvite } from '../../../store/engine/invite/invite.ts'
import { deriveKey } from '../../../store/mailbox/format/key-derivation.ts'
import { readOnlyInvite } from '../../../store/peer/read-only-invite.ts'
import { utf8 } from '../../../store/support/text.ts'
import type { PeopleHost } from '../records/host.ts'
import type { Claim, InvitationAddress, OwnedInvitation } from '../formats/invitation-list.ts'
import {
  isKey,
  keyBytesOf,
  keyPairOf,
  sealFor,
  unseal,
  type KeyPair,
  type Randomness
} from '../keys/person-key.ts'
import { listingAt, Register, type Reading } from '../formats/register.ts'
import { isEnding, isRole, linkIdOf, nameLengthMax, type Ending } from '../formats/roster.ts'
import {
  isCount,
  isFormatOne,
  objectOf,
  parsed,
  textUpTo
} from '../../../dynamo/core/json-shapes.ts'

export interface Offer {
  readonly format: 1
  readonly state: 'open'
  /** The id of the link in `sealed`. */
  readonly link: string
  /** The {@link Terms} as JSON, sealed for the guest's key. */
  readonly sealed: string
  readonly proof: string
}

interface Ended {
  readonly format: 1
  readonly state: Ending
}

export type InvitationState = Offer | Claim | Ended

/** What an offer gives the guest. */
export interface Terms extends Pick<OwnedInvitation, 'name' | 'role' | 'expiresAtMs' | 'token'> {
  readonly invite: Invite
}

const label = 'dynamesh invitation 1'

const isOffer = objectOf<Offer>({
  format: isFormatOne,
  state: (value): value is 'open' => value === 'open',
  link: textUpTo(32),
  sealed: textUpTo(2 ** 18),
  proof: isKey
})

const isClaim = objectOf<Claim>({
  format: isFormatOne,
  state: (value): value is 'claimed' => value === 'claimed',
  person: isKey,
  signature: textUpTo(128),
  proof: isKey
})

const isEnded = objectOf<Ended>({ format: isFormatOne, state: isEnding })

const isState = (value: unknown): value is InvitationState =>
  isOffer(value) || isClaim(value) || isEnded(value)

const isTerms = objectOf<Terms>({
  invite: (value): value is Invite => checkedInvite('An offer', value as Invite).replicas === 'all',
  name: textUpTo(nameLengthMax),
  role: isRole,
  expiresAtMs: isCount,
  token: isKey
})

/** Derives the guest's key and the access from the secret in an invitation's link. */
export function secretsOf(secret: string): { readonly guest: KeyPair; readonly access: string } {
  return {
    guest: keyPairOf(deriveKey(secret, `${label} guest`, 'sign')),
    access: toHex(deriveKey(secret, `${label} access`, 'read'))
  }
}

export class InvitationRegister {
  readonly #host: PeopleHost
  readonly #register: Register<InvitationState>
  readonly #port: MailboxPort

  /** An invitation has one relay, because two relays could each give it to another device. */
  constructor(host: PeopleHost, { access, relay }: InvitationAddress) {
    const signingKey = deriveKey(access, label, 'sign')
    const { id } = keyPairOf(signingKey)
    const keys = { id, signingKey, readKey: deriveKey(access, label, 'read') }
    // An app with the option `relays` uses no other relays. If the invitation names one that is not
    // among them, the app's first relay is asked instead.
    const [firstOfApp = relay] = host.relays ?? []
    const port = host.mailbox(host.relays?.includes(relay) ? relay : firstOfApp, id)
    this.#host = host
    this.#register = new Register(port, keys, text => parsed(text, isState), host.isSigned)
    this.#port = port
  }

  /**
   * The time by the relay's clock, as of its last answer. An invitation expires by that clock,
   * since a phone's date may be wrong, or set back on purpose. Only behind a proxy that hides the
   * relay's date does the device's own clock count.
   */
  get nowMs(): number {
    return this.#port.relayWallMs() || Math.floor(this.#host.environment.wallMs())
  }

  /** Asks the relay for `nowMs`. */
  async fetchNowMs(): Promise<number> {
    await listingAt(this.#port)
    return this.nowMs
  }

  /** Rejects with `ERR_STORE_VERSION` if the register has a document of an unknown shape. */
  read(): Promise<Reading<InvitationState>> {
    return this.#register.read([])
  }

  /**
   * Works like `read`, but takes a document of an unknown shape as no document. Whoever has the
   * invitation's link can write nonsense, which must not keep an owner from changing the group.
   */
  readLeniently(): Promise<Reading<InvitationState>> {
    return this.read().catch(async (error: unknown) => {
      if (!isStoreError(error) || error.code !== 'ERR_STORE_VERSION') throw error
      return { names: await listingAt(this.#port), isSeen: false }
    })
  }

  /** Resolves to false if somebody else has written since `reading`. */
  async replace({ names }: Reading<InvitationState>, state: InvitationState): Promise<boolean> {
    return (await this.#register.write(names, state, this.#host.environment)) !== undefined
  }
}

/** Returns an offer of the group's `current` link. A viewer is offered its read-only form. */
export function offerOf(invitation: OwnedInvitation, current: Invite, random: Randomness): Offer {
  const { id, name, role, expiresAtMs, token } = invitation
  const terms: Terms = { invite: linkFor(role, current), name, role, expiresAtMs, token }
  const link = linkIdOf(current)
  const sealed = sealFor(id, JSON.stringify(terms), `invitation ${link}`, random) ?? ''
  return { format: 1, state: 'open', link, sealed, proof: proofOf(token, `offer ${link}`) }
}

function linkFor(role: Role, current: Invite): Invite {
  return role === 'viewer' ? readOnlyInvite(current) : current
}

/** Decrypts an offer. Returns `undefined` if it is not for this guest's key, or is malformed. */
export function termsOf({ link, sealed }: Offer, guest: KeyPair): Terms | undefined {
  const terms = parsed(unseal(guest, sealed, `invitation ${link}`), isTerms)
  return terms && { ...terms, invite: checkedInvite('An offer', terms.invite) }
}

export function claimOf(person: string, guest: KeyPair, token: string): Claim {
  const statement = `claim ${person}`
  const signature = toHex(ed25519.sign(utf8(`${label} ${statement}`), keyBytesOf(guest.seed)))
  return { format: 1, state: 'claimed', person, signature, proof: proofOf(token, statement) }
}

/** True if `state` is an offer that an owner has made. */
export function isGenuineOffer(
  state: InvitationState | undefined,
  { token }: OwnedInvitation
): state is Offer {
  return state?.state === 'open' && state.proof === proofOf(token, `offer ${state.link}`)
}

/** Returns the id of the person who has claimed the invitation, unless the claim is forged. */
export function claimantOf(
  state: InvitationState | undefined,
  { id, token }: OwnedInvitation
): string | undefined {
  if (state?.state !== 'claimed') return undefined
  const statement = `claim ${state.person}`
  const signature = fromHex(state.signature)
  const isGenuine =
    state.proof === proofOf(token, statement) &&
    signature?.length === 64 &&
    ed25519.verify(signature, utf8(`${label} ${statement}`), keyBytesOf(id), { zip215: false })
  return isGenuine ? state.person : undefined
}

/** Returns a MAC of the statement, which shows that its writer knows the token. */
function proofOf(token: string, statement: string): string {
  return toHex(hmacSha256(keyBytesOf(token), utf8(`${label} ${statement}`)))
}
