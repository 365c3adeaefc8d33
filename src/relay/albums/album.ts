/**
 * One *album*, which holds a group's encrypted files at a relay. The HTTP routes call this class,
 * on Node.js and on Cloudflare. A mutex runs its changes one at a time, and a call that is refused
 * rejects. `README.md` has the rules.
 * - The album's *record* lists its files and its unfinished uploads (`record.ts`). A file counts as
 *   *listed* while members can download it. A *stamp* is a unique name for something stored in the
 *   bucket, such as one version of the record, or the bytes of one file.
 * - A *statement* is a member's signed list of the files that her group needs. Any other file is
 *   *marked*, and is deleted after a grace period. A statement may also *erase* the album: its link
 *   was replaced, so it needs no file.
 * - A group with a new link gets a new album, which *borrows* the files of the old one instead of
 *   copying them. The album that stores a file's bytes is that file's *home* (`sharing.ts`).
 *
 * An album has the same id as its group's mailbox, and expires some days after that mailbox is
 * gone. The `AlbumHost` is the runtime's side: the *bucket* that stores the objects, and the
 * *ledger* that keeps the quotas of all albums.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import {
  bytesOfName,
  decodeStatement,
  digestOfNames,
  isFileName,
  partAction,
  partBytesMax,
  statementBytesMax,
  verifiedPayload,
  type Action,
  type AlbumState,
  type StatementAnswer,
  type UploadState
} from '../../relay-formats/album.ts'
import { Mutex } from '../../store/support/mutex.ts'
import { payerOf } from '../limits/payers.ts'
import { checkedChunks, isIntactAt } from './download.ts'
import type { AlbumHost, Inventory, Neighbour } from './host.ts'
import { dayMs } from './limits.ts'
import { dataPath, type Head } from './objects.ts'
import { storedBytesOf } from './quotas.ts'
import type { RecordCache } from './record-cache.ts'
import { dueNames, emptyRecord, filtered, isListed, isUnmarked } from './record.ts'
import { namesWhere, withDeleted, type AlbumRecord } from './record.ts'
import { albumRefusal } from './refusal.ts'
import { borrow, lostLoans, releaseOfLoans } from './sharing.ts'
import { afterStatement, neededBy } from './statement-rule.ts'
import { StoredAlbum } from './stored-album.ts'
import { Uploads, withoutIdleUploads } from './uploads.ts'

/**
 * An album expires when its mailbox has been gone for this long. The delay lets the members refill
 * a mailbox that the relay has emptied because of damage.
 */
const orphanMsMax = 7 * dayMs

/**
 * What each visit of a member asks for. It stays in memory, so a visit costs no call to the bucket.
 * `stamp` names the version of the record that it was computed from.
 */
interface Summary {
  readonly stamp: string | undefined
  readonly version: string
  readonly digest: string
  readonly earliestMarkMs: number
}

export class Album implements Neighbour {
  readonly #id: string
  readonly #host: AlbumHost
  readonly #stored: StoredAlbum
  readonly #uploads: Uploads
  readonly #changes = new Mutex()
  #summary: Summary | undefined

  /**
   * `heads` are the objects in the bucket that hold versions of the album's record, oldest first.
   */
  constructor(id: string, heads: readonly Head[], host: AlbumHost, cache: RecordCache) {
    this.#id = id
    this.#host = host
    this.#stored = new StoredAlbum(id, heads, host, cache)
    this.#uploads = new Uploads(id, host, this.#stored)
  }

  /** True if nothing of the album is in the bucket or in the ledger. */
  get isAbsent(): boolean {
    return this.#stored.isAbsent
  }

  async state(): Promise<AlbumState> {
    const { version, digest, earliestMarkMs } = await this.#summarize()
    const { fileBytesMax, graceDays } = this.#host.limits
    return { version, digest, isDue: earliestMarkMs <= this.#dueMarkMs, fileBytesMax, graceDays }
  }

  async names(): Promise<readonly string[]> {
    return namesWhere(await this.#stored.record(), isListed).sort()
  }

  /** The signed body of the last accepted statement. */
  lastStatement(): Promise<Uint8Array | undefined> {
    return this.#changes.run(async () => {
      const { statement } = await this.#stored.record()
      return statement && this.#host.bucket.read(dataPath(this.#id, statement.stamp, 'statement'))
    })
  }

  /**
   * Applies a member's signed list of the files that her group needs, and answers which files the
   * relay lacks. `address` is the caller's address, which may have to pay for the album's growth.
   */
  async acceptStatement(body: Uint8Array, address: string): Promise<StatementAnswer> {
    const { hasMailbox, clock, limits, fence, sha256 } = this.#host
    const statement = decodeStatement(this.#payloadOf('statement', body, statementBytesMax))
    if (statement === undefined) throw albumRefusal('malformed')
    if (!(await hasMailbox(this.#id))) throw albumRefusal('no-mailbox')
    const { files } = await this.#recordAt(statement.version)
    const needed = [...neededBy(statement)]
    const lacking = new Set(needed.filter(name => !files.has(name)))
    // Borrowing takes the mutexes of other albums. Two albums that borrow from each other would
    // deadlock if each held its own meanwhile, so it runs outside this album's mutex. Another
    // statement may come in between, so the version is checked again inside.
    const loans = await borrow(this.#id, lacking, statement.from, this.#host)
    return this.#changes.run(async () => {
      await this.#stored.sweepAfterFailure()
      const wallMs = clock.wallMs()
      const before = withoutIdleUploads(await this.#recordAt(statement.version), wallMs)
      const record = {
        ...afterStatement(before, statement, loans.homes, limits, wallMs),
        // The version hashes the time too. Otherwise a relay that has lost its data would give the
        // same versions again, and the old statements that name them could be replayed.
        version: toHex(sha256(encodeUtf8(`${wallMs} ${toHex(sha256(body))}`))).slice(0, 32),
        statement: { stamp: fence.nextStamp(), bytes: body.length },
        orphanedMs: undefined
      }
      // A statement takes space itself, but it is how a group at a full relay deletes files. So it
      // may exceed the quotas by a small reserve.
      await this.#stored.commit(record, { writer: payerOf(address), usesReserve: true }, body)
      return answerTo(needed, record, loans)
    })
  }

  async uploadState(name: string, address: string): Promise<UploadState> {
    if (!isFileName(name)) throw albumRefusal('malformed')
    return this.#changes.run(() => this.#uploads.stateOf(name, payerOf(address)))
  }

  /** Stores the next bytes of an upload. `body` is those bytes with their signature. */
  async acceptPart(
    name: string,
    offset: number,
    body: Uint8Array,
    address: string
  ): Promise<UploadState> {
    checkOffset(name, offset)
    const bytes = this.#payloadOf(partAction(name, offset), body, partBytesMax)
    const restBytes = bytesOfName(name) - offset
    if (bytes.length > restBytes || (bytes.length === 0 && restBytes > 0))
      throw albumRefusal('malformed')
    return this.#changes.run(() => this.#uploads.add(name, offset, bytes, payerOf(address)))
  }

  /**
   * Resolves to a function that gives up to 1 MiB at a time, and `undefined` at the end. If the
   * bytes turn out to be damaged, the album stops listing the file. The next statement then learns
   * that it is missing, and a member who has it uploads it again.
   */
  async read(name: string, offset: number): Promise<() => Promise<Uint8Array | undefined>> {
    checkOffset(name, offset)
    const file = (await this.#stored.record()).files.get(name)
    if (!isListed(file)) throw albumRefusal('missing')
    const home = file.home === undefined ? this : this.#host.neighbour(file.home)
    const next = checkedChunks(home, name, offset, this.#host.sha256)
    return async () => {
      const chunk = await next()
      if (chunk !== 'damaged') return chunk
      await home.verify(name)
      await this.#dropLostLoans()
      // If the file has passed its check, only this read has failed, and the caller may try again.
      const isStillListed = isListed((await this.#stored.record()).files.get(name))
      throw albumRefusal(isStillListed ? 'storage' : 'missing')
    }
  }

  /**
   * Says where the bytes of each listed file are. This and the next three methods are called by
   * other albums, as `Neighbour`.
   */
  async inventory(): Promise<Inventory> {
    const record = await this.#stored.record()
    const listed = [...filtered(record.files, isListed)]
    return {
      homes: listed.map(([name, { home = this.#id }]) => [name, home]),
      own: ownFileNames(record)
    }
  }

  /**
   * Records that another album borrows from this one, and returns the files whose bytes are here.
   */
  lend(borrower: string): Promise<readonly string[]> {
    return this.#changes.run(async () => {
      const record = await this.#stored.record()
      const own = ownFileNames(record)
      const borrowers = new Map(record.borrowers).set(borrower, this.#host.clock.wallMs())
      if (own.length > 0) await this.#stored.commit({ ...record, borrowers })
      return own
    })
  }

  async chunk(name: string, index: number): Promise<Uint8Array | undefined> {
    const stamp = (await this.#stored.record()).files.get(name)?.stamp
    if (stamp === undefined) return undefined
    return this.#host.bucket.read(dataPath(this.#id, stamp, index))
  }

  /** Checks the bytes of a file that is stored here, and drops the file if they are damaged. */
  verify(name: string): Promise<void> {
    return this.#changes.run(async () => {
      const record = await this.#stored.record()
      if (record.files.get(name)?.stamp === undefined) return
      if (await isIntactAt(this, name, this.#host.sha256)) return
      const files = filtered(record.files, (_, each) => each !== name)
      await this.#stored.commit({ ...record, files })
      this.#host.count('lost', 1)
      // A disk seldom loses only one file, so `sweep` looks for further files that lack a chunk.
      await this.#stored.sweep()
    })
  }

  /**
   * Deletes what has expired, and finds lost files and garbage. The relay calls it daily on
   * Node.js, and weekly on Cloudflare.
   */
  async maintain(): Promise<void> {
    const hasMailbox = await this.#host.hasMailbox(this.#id)
    await this.#commitRemoval(record => this.#withoutExpired(record, hasMailbox))
    await this.#changes.run(() => this.#stored.sweep())
    await this.#dropLostLoans()
    await this.#commitRemoval(
      await releaseOfLoans(this.#id, await this.#stored.record(), this.#host)
    )
    await this.#changes.run(async () => {
      const record = await this.#stored.record()
      this.#uploads.forgetDropped(record)
      const isEmpty = storedBytesOf(record) === storedBytesOf(emptyRecord)
      if (isEmpty) await this.#stored.remove()
    })
  }

  /** Waits for the changes that are under way. */
  settled(): Promise<void> {
    return this.#changes.settled()
  }

  /** The grace of a file has ended if it was marked at this time or earlier. */
  get #dueMarkMs(): number {
    return this.#host.clock.wallMs() - this.#host.limits.graceDays * dayMs
  }

  async #summarize(): Promise<Summary> {
    const { stamp } = this.#stored
    if (this.#summary !== undefined && this.#summary.stamp === stamp) return this.#summary
    const record = await this.#stored.record()
    const marks = [...record.files.values()].map(({ markedMs = Infinity }) => markedMs)
    return (this.#summary = {
      stamp,
      version: record.version,
      digest: digestOfNames(namesWhere(record, isUnmarked)),
      earliestMarkMs: marks.reduce((earliest, each) => Math.min(earliest, each), Infinity)
    })
  }

  /** Verifies the signature of a request's body, and returns the body without it. */
  #payloadOf(action: Action, body: Uint8Array, bytesMax: number): Uint8Array {
    const payload = verifiedPayload(this.#id, action, body, this.#host.sha256)
    if (payload === undefined) throw albumRefusal('proof')
    if (payload.length > bytesMax) throw albumRefusal('malformed')
    return payload
  }

  /** The condition of a statement's compare-and-swap: rejects unless the album has this version. */
  async #recordAt(version: string): Promise<AlbumRecord> {
    const record = await this.#stored.record()
    if (record.version !== version) throw albumRefusal('version')
    return record
  }

  /**
   * Drops the idle uploads, the files of an erased album whose grace has ended, and all files of an
   * album whose mailbox has long been gone.
   */
  #withoutExpired(before: AlbumRecord, hasMailbox: boolean): AlbumRecord {
    const wallMs = this.#host.clock.wallMs()
    const orphanedMs = hasMailbox ? undefined : (before.orphanedMs ?? wallMs)
    const record = { ...withoutIdleUploads(before, wallMs), orphanedMs }
    const isAbandoned = orphanedMs !== undefined && wallMs - orphanedMs >= orphanMsMax
    if (!isAbandoned)
      return withDeleted(record, record.isErased ? dueNames(record, this.#dueMarkMs) : [])
    const listed = namesWhere(record, isListed)
    this.#host.count('expired', listed.length)
    // Of an abandoned album, only what other albums may have borrowed remains.
    const { files, borrowers } = withDeleted(record, listed)
    return { ...emptyRecord, files, borrowers, orphanedMs }
  }

  /** Stops listing the borrowed files that their home has lost, so that a member puts them back. */
  async #dropLostLoans(): Promise<void> {
    const lost = await lostLoans(await this.#stored.record(), this.#host)
    await this.#commitRemoval(record => ({
      ...record,
      files: filtered(record.files, ({ home }, name) => !home || lost.get(name) !== home)
    }))
  }

  /**
   * Commits a change that only removes things. If the change removes nothing, nothing is written.
   */
  #commitRemoval(change: (record: AlbumRecord) => AlbumRecord): Promise<void> {
    return this.#changes.run(async () => {
      const before = await this.#stored.record()
      const after = change(before)
      const isSame =
        storedBytesOf(after) === storedBytesOf(before) &&
        namesWhere(after, isListed).length === namesWhere(before, isListed).length &&
        after.orphanedMs === before.orphanedMs
      if (!isSame && this.#stored.stamp !== undefined) await this.#stored.commit(after)
    })
  }
}

/**
 * Tells a member which of the needed files to upload. One statement borrows from only a limited
 * number of albums, and the loans from further albums are *deferred*. If this statement has
 * borrowed something, the member is told to send another, and not to upload the deferred files.
 */
function answerTo(
  needed: readonly string[],
  record: AlbumRecord,
  loans: Awaited<ReturnType<typeof borrow>>
): StatementAnswer {
  const missing = needed.filter(name => !isListed(record.files.get(name)))
  const hasProgressed = [...loans.homes.keys()].some(name => record.files.has(name))
  const hasDeferredLoans = missing.some(name => loans.deferred.has(name))
  if (!hasProgressed || !hasDeferredLoans) return { missing }
  return { missing: missing.filter(name => !loans.deferred.has(name)), isUnfinished: true }
}

/**
 * The names of the files whose bytes this album stores itself. Only those have a `stamp`, which
 * names their chunks in the bucket.
 */
const ownFileNames = (record: AlbumRecord): string[] =>
  namesWhere(record, ({ stamp }) => stamp !== undefined)

function checkOffset(name: string, offset: number): void {
  if (!isFileName(name) || !Number.isInteger(offset) || offset < 0 || offset > bytesOfName(name))
    throw albumRefusal('malformed')
}
