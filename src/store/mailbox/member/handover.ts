/**
 * Passes a page's early work on to its peer, on the page's first visit to a group.
 *
 * When Ada opens an invite link, her page does not wait for the peer's code. It makes an identity,
 * downloads the group's *mailbox* (its encrypted data at a relay), and shows the rows
 * (`peer/tabs/first-visit.ts`). When the peer starts, it gets a `Handover`. So it keeps the id that
 * the app may have seen, and does not download the mailbox's files (*segments*) a second time.
 */
import { crc32 } from '../../../dynamo/core/bytes/crc32.ts'
import { hmacSha256 } from '../../../dynamo/core/bytes/hmac.ts'
import { sealWithKey, type ContextSeal } from '../../../dynamo/core/versions/context-seal.ts'
import type { NewIdentity } from '../../engine/disk/storage-state.ts'
import type { CheckedPeerOptions } from '../../engine/input/options.ts'
import { utf8 } from '../../support/text.ts'

export interface Handover {
  /**
   * The identity that the page has made. The peer keeps it, because the app may know it already.
   */
  readonly identity: NewIdentity
  /**
   * The page's downloads from the first relay, by segment name. The peer removes those that it
   * uses.
   */
  readonly segments: Map<string, Promise<Uint8Array | undefined>>
  /**
   * The names of the segments that the page shows; `undefined` if the peer's code arrived first.
   */
  readonly shownNames: readonly string[] | undefined
}

/**
 * Returns the *seal* of a first visit: the key of the MAC that authenticates the contexts which the
 * page gives to the app with its rows. Every peer with a mailbox accepts this seal too, so the app
 * can write with such a context.
 *
 * The page cannot compute the cluster's usual seal, which derives from an Ed25519 signature.
 * Safari's WebCrypto randomizes such signatures, so the page would get another key than the peers.
 */
export function firstVisitSeal({
  cluster,
  secrets
}: Pick<CheckedPeerOptions, 'cluster' | 'secrets'>): ContextSeal {
  const label = utf8(`dynamesh context of a first visit to ${cluster}`)
  const key = hmacSha256(utf8(secrets[0] as string), label)
  return sealWithKey(cluster, crc32(hmacSha256(key, label)), key)
}
