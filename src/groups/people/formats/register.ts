/**
 * A compare-and-swap register at a relay: a mailbox whose newest segment has one JSON document. It
 * stores a *roster* (an owner's announcement of a group's new invite link) or a *keyring* (the
 * groups that a person's devices share), or the state of an invitation. To a relay, a register is
 * like any other mailbox.
 *
 * A *mailbox* is a list of signed, immutable files (*segments*), and its *listing* is their names.
 * The relay appends a segment only if the listing is still the one that the writer has read.
 *
 *     ciphertext = nonce (12) | AES-256-GCM( the document in UTF-8 ), with the header as associated data
 */
import { concatBytes, fromBase64Url, toBase64Url } from '../../../dynamo/core/bytes/bytes.ts'
import { hmacSha256 } from '../../../dynamo/core/bytes/hmac.ts'
import { assert, isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import type { MailboxPort } from '../../../dynamo/ports/mailbox.ts'
import { atMost } from '../../../store/support/wait.ts'
import { nonceBytes } from '../../../store/mailbox/format/body.ts'
import { portableCipher } from '../../../store/mailbox/format/cipher.ts'
import {
  encodeHeader,
  readEnvelope,
  signedSegment,
  type SegmentHeader
} from '../../../relay-formats/envelope.ts'
import type { MailboxKeys } from '../../../store/mailbox/format/keys.ts'
import {
  isIntact,
  isListing,
  listingDigest,
  nextSegmentNumber,
  segmentBytesOf,
  segmentName,
  segmentNumberOf
} from '../../../relay-formats/listing.ts'
import { isSignedFor } from '../../../relay-formats/signature.ts'
import type { Environment } from '../../../store/support/environment.ts'
import { textOf, utf8 } from '../../../store/support/text.ts'
import type { Randomness } from '../keys/person-key.ts'

/** A caller gives up after losing this many races in a row, which points to a faulty relay. */
export const attemptsMax = 8
/** How long a caller waits for a slow relay, once another relay has answered. */
export const stragglerMsMax = 2000
/**
 * A register that is written by `append` keeps its earlier segments as a *log*. Each device stores
 * a copy of that log, so that it can refill a relay that has lost its data (`restore`). The copies
 * must stay small, so at either limit the next segment replaces all earlier segments.
 */
const logMax = { segments: 100, bytes: 2 ** 20 } as const

/** A device's copy of one segment of a log. Any member can send it to a relay again. */
export interface SignedSegment {
  readonly name: string
  /** The digest of the only listing to which a relay appends this segment. */
  readonly previousDigest: string
  readonly base64Url: string
}

/** The result of reading a register at one relay. */
export interface Reading<Document> {
  /**
   * The *listing*: the names of the mailbox's segments. The next write succeeds only while the
   * relay still has this listing.
   */
  readonly names: readonly string[]
  /** True if the caller has seen the newest segment before. `document` is then not fetched. */
  readonly isSeen: boolean
  readonly document?: Document
}

export type SignatureCheck = (mailboxId: string, segment: Uint8Array) => boolean | Promise<boolean>

/** Returns `undefined` for a text that is no valid document. */
export type Parse<Document> = (text: string | undefined) => Document | undefined

export class Register<Document> {
  readonly #port: MailboxPort
  readonly #keys: MailboxKeys
  readonly #parse: Parse<Document>
  readonly #isSigned: SignatureCheck

  constructor(
    port: MailboxPort,
    keys: MailboxKeys,
    parse: Parse<Document>,
    isSigned: SignatureCheck = isSignedFor
  ) {
    this.#isSigned = isSigned
    this.#port = port
    this.#keys = keys
    this.#parse = parse
  }

  /**
   * Reads the newest document. That takes only one request if the register is empty, or if `seen`
   * has the name of its newest segment.
   */
  async read(seen: readonly string[]): Promise<Reading<Document>> {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const names = await listingAt(this.#port)
      const head = names.at(-1)
      // The register is empty, or the caller knows its document already. There is nothing to fetch.
      if (head === undefined || seen.includes(head)) return { names, isSeen: head !== undefined }
      const segment = await this.#port.read(head)
      // Another writer has replaced the segment since the listing.
      if (segment === undefined) continue
      if (!isIntact(head, segment)) throw forgedError()
      return { names, isSeen: false, document: await this.#open(segment) }
    }
    throw busyError()
  }

  /**
   * Replaces all segments by one with `document`. Resolves to the new segment's name, or to
   * `undefined` if the relay's listing is no longer `names`.
   */
  async write(
    names: readonly string[],
    document: Document,
    random: Randomness
  ): Promise<string | undefined> {
    return this.#store(replacingAll(names), document, random.randomBytes(nonceBytes))
  }

  /**
   * Applies `change` by compare-and-swap, and resolves to the document from before. A change that
   * returns `undefined` writes nothing. This is for a register that a removed person or a thief can
   * write too, so an unreadable document counts as none: their nonsense must block nobody.
   */
  async update(
    change: (found: Document | undefined) => Document | undefined,
    random: Randomness
  ): Promise<Document | undefined> {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const { names, document } = await this.read([]).catch(async (error: unknown) => {
        if (!isStoreError(error) || error.code !== 'ERR_STORE_VERSION') throw error
        return { names: await listingAt(this.#port), document: undefined }
      })
      const changed = change(document)
      if (changed === undefined || (await this.write(names, changed, random))) return document
    }
    throw busyError()
  }

  /**
   * Works like `write`, but keeps the earlier segments as a log, and resolves to the new listing.
   *
   * The nonce derives from the content. So the same append gives the same bytes at each relay, and
   * a device's one copy of the log fits all relays.
   */
  async append(
    names: readonly string[],
    document: Document
  ): Promise<readonly string[] | undefined> {
    const { kept, header, nonce } = this.#appending(names, document)
    const name = await this.#store(header, document, nonce)
    return name === undefined ? undefined : [...kept, name]
  }

  /** Returns the segment that `append` would send, for a caller who sends it later without a key. */
  signAppend(names: readonly string[], document: Document): Promise<Uint8Array> {
    const { header, nonce } = this.#appending(names, document)
    return this.#seal(header, document, nonce)
  }

  #appending(names: readonly string[], document: Document) {
    const kept = canGrow(names) ? names : []
    const replaces = names.slice(kept.length).map(segmentNumberOf)
    const header = { ...replacingAll(names), keptDigest: listingDigest(kept), replaces }
    const content = concatBytes(encodeHeader(header), utf8(JSON.stringify(document)))
    const nonce = hmacSha256(this.#keys.readKey, content).slice(0, nonceBytes)
    return { kept, header, nonce }
  }

  /**
   * Returns all segments of a listing, and fetches those that `known` lacks. It checks no
   * signature, so the caller must have verified the newest segment by `read`. That is enough,
   * because the segments form a hash chain: a name has the hash of its segment, and each header has
   * the digest of the names before it (`keptDigest`).
   */
  async readLog(
    names: readonly string[],
    known: readonly SignedSegment[]
  ): Promise<readonly SignedSegment[]> {
    // `append` never adds to a log that has reached `logMax`, so a longer listing is not genuine.
    if (!canGrow(names.slice(0, -1))) throw forgedError()
    const fetch = async (name: string, index: number): Promise<SignedSegment> => {
      const bytes = await this.#port.read(name)
      if (bytes === undefined) throw busyError()
      const header = isIntact(name, bytes) ? readEnvelope(bytes)?.header : undefined
      if (header?.keptDigest !== listingDigest(names.slice(0, index))) throw forgedError()
      return { name, previousDigest: header.previousDigest, base64Url: toBase64Url(bytes) }
    }
    return Promise.all(
      names.map(async (name, index) => known.find(each => each.name === name) ?? fetch(name, index))
    )
  }

  /** Opens a segment of a log. Resolves to `undefined` if this version cannot read it. */
  async documentIn({ base64Url }: SignedSegment): Promise<Document | undefined> {
    const segment = fromBase64Url(base64Url)
    return segment && this.#open(segment).catch(() => undefined)
  }

  /**
   * Appends the segments of `log` that the relay lacks, and then reads the register. The segments
   * are signed already, so this needs no signing key.
   */
  async restore(log: readonly SignedSegment[]): Promise<Reading<Document>> {
    for (const { base64Url } of missingFrom(await listingAt(this.#port), log)) {
      const segment = fromBase64Url(base64Url)
      assert(segment !== undefined, 'a stored segment is not in base64url')
      // A conflict is ignored. Another member may be replaying the same log, so the next segment
      // may still fit.
      await isAppended(this.#port, segment)
    }
    return this.read([])
  }

  /** Makes a long poll, which ends early when the listing is no longer `names`. */
  wait(names: readonly string[], signal: AbortSignal): Promise<void> {
    return this.#port.wait(listingDigest(names), signal)
  }

  async #store(
    header: SegmentHeader,
    document: Document,
    nonce: Uint8Array
  ): Promise<string | undefined> {
    const segment = await this.#seal(header, document, nonce)
    return (await isAppended(this.#port, segment)) ? segmentName(header.number, segment) : undefined
  }

  async #seal(header: SegmentHeader, document: Document, nonce: Uint8Array): Promise<Uint8Array> {
    const cipher = portableCipher(this.#keys)
    const headerBytes = encodeHeader(header)
    const encrypted = await cipher.encrypt(nonce, headerBytes, utf8(JSON.stringify(document)))
    return signedSegment(cipher, headerBytes, concatBytes(nonce, encrypted))
  }

  /** Verifies, decrypts and validates the document in a segment. */
  async #open(segment: Uint8Array): Promise<Document> {
    const envelope = readEnvelope(segment)
    if (envelope === undefined || !(await this.#isSigned(this.#keys.id, segment)))
      throw forgedError()
    const { headerBytes, ciphertext } = envelope
    const text = await portableCipher(this.#keys)
      .decrypt(ciphertext.subarray(0, nonceBytes), headerBytes, ciphertext.subarray(nonceBytes))
      .then(textOf, () => undefined)
    const document = this.#parse(text)
    if (document !== undefined) return document
    throw new StoreError(
      'ERR_STORE_VERSION',
      'A roster or a keyring has a format that this version cannot read. Update the app.'
    )
  }
}

/**
 * Returns the segments of `log` that continue the listing `names`. There are none if the listing is
 * complete, or has forked from the log.
 */
export function missingFrom(
  names: readonly string[],
  log: readonly SignedSegment[]
): readonly SignedSegment[] {
  const digest = listingDigest(names)
  const next = log.findIndex(({ previousDigest }) => previousDigest === digest)
  return next < 0 ? [] : log.slice(next)
}

function canGrow(names: readonly string[]): boolean {
  const bytes = names.reduce((sum, name) => sum + segmentBytesOf(name), 0)
  return names.length < logMax.segments && bytes < logMax.bytes
}

/**
 * Resolves to the results of the relays that answer in time, in the order of `requests`. If no
 * relay answers, it rejects with the error of the first request.
 */
export async function fromAnyRelay<Result>(
  clock: Pick<Environment, 'schedule'>,
  requests: readonly Promise<Result>[]
): Promise<readonly Result[]> {
  // If all requests fail, awaiting the first one throws its error.
  await Promise.any(requests).catch(() => requests[0])
  const results = await Promise.allSettled(
    requests.map(request => atMost(clock, stragglerMsMax, request))
  )
  return results.flatMap(result =>
    result.status === 'fulfilled' && result.value !== undefined ? [result.value] : []
  )
}

export async function listingAt(port: MailboxPort): Promise<readonly string[]> {
  // `list` resolves to `undefined` if the listing has the given digest, here that of an empty one.
  const names = (await port.list(listingDigest([]))) ?? []
  if (isListing(names)) return names
  throw forgedError()
}

/**
 * Returns the header of a segment that replaces all of `names`. The segment may use the *reserve*,
 * which is space that a relay allows beyond the ordinary quota. Otherwise a member could prevent
 * her own removal by filling the quota.
 */
export function replacingAll(names: readonly string[]): SegmentHeader {
  return {
    number: nextSegmentNumber(names),
    previousDigest: listingDigest(names),
    keptDigest: listingDigest([]),
    replaces: names.map(segmentNumberOf),
    usesReserve: true
  }
}

/** Appends a segment. Resolves to false if another writer came first. */
export async function isAppended(port: MailboxPort, segment: Uint8Array): Promise<boolean> {
  const result = await port.append(segment)
  if (result.status === 'full') throw new StoreError('ERR_MAILBOX', result.message)
  return result.status === 'stored'
}

export function busyError(): StoreError {
  return new StoreError('ERR_MAILBOX', 'A mailbox at the relay keeps changing. Try again.')
}

function forgedError(): StoreError {
  return new StoreError(
    'ERR_MAILBOX',
    'The relay has sent damaged or forged data. Tell its operator.'
  )
}
