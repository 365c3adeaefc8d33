/**
 * Fetches, authenticates and decrypts the files (*segments*) of a *mailbox*, the encrypted log of a
 * group's data at a relay. `download.ts` and `snapshot.ts` read a mailbox through this class.
 *
 * The relay is not trusted. It sends a *listing*, the names of all segments, and two checks tie
 * every byte to a member's signature:
 *
 * 1. The newest segment, the *head*, is signed by a member, and has the digest of all other names.
 *    So if the relay leaves an older segment of Ada's out of the listing, Ben's reader notices.
 * 2. Each name contains its segment's hash. So the relay cannot change a segment either.
 *
 * These checks do not detect a relay that serves an earlier listing as a whole.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { TimeSlice } from '../../engine/runtime/time-slice.ts'
import { openBody, type Body } from '../format/body.ts'
import type { MailboxCipher } from '../format/cipher.ts'
import { readEnvelope } from '../../../relay-formats/envelope.ts'
import {
  isIntact,
  isListing,
  listingDigest,
  segmentBytesOf,
  segmentNumberOf
} from '../../../relay-formats/listing.ts'
import { conflictError } from './exchange.ts'

/**
 * The limits of prefetching. Fetching several segments at once saves round trips. But the requests
 * share the link, so with too many on a slow link, none might finish before the user leaves.
 */
const readAheadMax = { segments: 6, bytes: 128 * 1024 } as const

export interface Segment<Entry> extends Omit<Body, 'entries'> {
  readonly entries: readonly Entry[]
}

export interface SegmentSource {
  readonly clock: Clock
  readonly cipher: Pick<MailboxCipher, 'decrypt'>
  /** Gives `undefined` for a segment that is no longer listed. */
  readonly fetch: (name: string) => Promise<Uint8Array | undefined>
  readonly isSigned: (segment: Uint8Array) => boolean | Promise<boolean>
}

export class SegmentReader<Entry> {
  readonly #source: SegmentSource
  readonly #names: readonly string[]
  readonly #decode: (encoded: Uint8Array) => Entry | undefined
  readonly #requests = new Map<string, Promise<Uint8Array | undefined>>()

  constructor(
    source: SegmentSource,
    names: readonly string[],
    decode: (encoded: Uint8Array) => Entry | undefined
  ) {
    if (!isListing(names)) throw untrusted('a malformed listing')
    this.#source = source
    this.#names = names
    this.#decode = decode
  }

  /** Begins to fetch these segments in their order, as many as `readAheadMax` allows. */
  readAhead(names: readonly string[]): void {
    let bytes = 0
    for (const name of names.slice(0, readAheadMax.segments)) {
      bytes += segmentBytesOf(name)
      if (bytes > readAheadMax.bytes) return
      // `read` reports a failure, if the download gets that far.
      this.#request(name).catch(() => undefined)
    }
  }

  /** The head must be read first, because its signature is what makes the other names authentic. */
  async read(name: string): Promise<Segment<Entry>> {
    const { clock, cipher, isSigned } = this.#source
    const bytes = await this.#request(name)
    this.#requests.delete(name)
    if (bytes === undefined) throw conflictError()
    const slice = new TimeSlice(clock)
    if (!isIntact(name, bytes)) throw untrusted('a damaged segment')
    const envelope = readEnvelope(bytes)
    // If a member has signed bytes that cannot be parsed, they are in an unknown format. Without a
    // signature they count as damage, in the next check.
    if (envelope === undefined && (await isSigned(bytes))) throw unknownFormat()
    if (envelope?.header.number !== segmentNumberOf(name)) throw untrusted('a damaged segment')
    if (name === this.#names.at(-1)) {
      if (!(await isSigned(bytes))) throw untrusted('a segment that no member has signed')
      if (envelope.header.keptDigest !== listingDigest(this.#names.slice(0, -1)))
        throw untrusted('a listing that no member has signed')
    }
    await slice.pauseIfOver()
    const body = await openBody(cipher, envelope)
    if (body === undefined) throw unknownFormat()
    const entries: Entry[] = []
    for (const encoded of body.entries) {
      const entry = this.#decode(encoded)
      if (entry === undefined) throw unknownFormat()
      entries.push(entry)
      const paused = slice.pauseAfterRow(encoded.length)
      if (paused !== undefined) await paused
    }
    return { ...body, entries }
  }

  #request(name: string): Promise<Uint8Array | undefined> {
    const request = this.#requests.get(name) ?? this.#source.fetch(name)
    this.#requests.set(name, request)
    return request
  }
}

/**
 * The error for an authentic segment that this release cannot decode. Unlike `untrusted`, it does
 * not advise `eraseMailbox()`, which would delete what a member has written.
 */
function unknownFormat(): StoreError {
  return new StoreError(
    'ERR_MAILBOX',
    'A member has written to the mailbox in a format that this release of dynamesh cannot read. ' +
      'Reload the page, or update the app. The edits of this device stay on it until then.',
    { details: { isUnreadable: true } }
  )
}

function untrusted(what: string): StoreError {
  return new StoreError(
    'ERR_MAILBOX',
    `The relay has sent ${what}. If that lasts, call eraseMailbox() and refillMailbox(), ` +
      'or use another relay.',
    { details: { isUnreadable: true } }
  )
}
