/**
 * Keeps a member's view of a mailbox current from the relay's push messages, so that
 * `mailbox-client.ts` need not ask the relay after each change.
 *
 * A *mailbox* is an encrypted log of a group's data at a relay. Its files are *segments*, and the
 * list of their names is the *listing*. When Ben appends a segment, the relay pushes the change to
 * Ada over her WebSocket, often with the segment's bytes. This class collects those changes, the
 * *news*, and applies them to the listing that Ada knows. If she has missed one, `takeListing`
 * gives no result, and she has to ask for the listing.
 *
 * Pushed data is trusted no more than an answer of the relay: `segment-reader.ts` authenticates the
 * listing and the segments either way.
 */
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import type { ListingChange } from '../../../relay-formats/frames.ts'
import { listingDigest, segmentNumberOf } from '../../../relay-formats/listing.ts'

const appendsMax = 64

export class News {
  /** The pushed segments, by name. */
  readonly segments: RecentMap<string, Uint8Array> = new RecentMap(appendsMax)
  #changes: readonly ListingChange[] = []
  /**
   * The name of the newest segment, or `''` for an empty mailbox. It is `undefined` if the relay
   * has pushed nothing since the news were last cleared.
   */
  #head: string | undefined

  /** True if there are no news. It does not say that the mailbox is empty. */
  get isEmpty(): boolean {
    return this.#head === undefined
  }

  /** Records the newest segment's name, which the relay has sent without an append. */
  headAnnounced(head: string): void {
    this.#head = head
  }

  appended({ previous, replaces, name }: ListingChange): void {
    this.#changes = [...this.#changes, { previous, replaces, name }].slice(-appendsMax)
    this.#head = name
  }

  /**
   * Applies the pushed appends to the listing `known`, and forgets them. Returns the result if it
   * ends with the relay's newest segment. Otherwise an append was missed, and it returns
   * `undefined`.
   */
  takeListing(known: readonly string[]): readonly string[] | undefined {
    let names = known
    // Each append names the digest of the listing that it was made on (`previous`), and applies
    // only to that listing. It adds one segment, and removes those whose numbers are in `replaces`.
    for (const { previous, replaces, name } of this.#changes)
      if (previous === listingDigest(names))
        names = [...names.filter(kept => !replaces.includes(segmentNumberOf(kept))), name]
    const isCurrent = (names.at(-1) ?? '') === this.#head
    this.clear()
    return isCurrent ? names : undefined
  }

  clear(): void {
    this.#changes = []
    this.#head = undefined
  }
}
