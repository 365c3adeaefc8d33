/**
 * The Durable Object of one *album*, which holds a group's encrypted files. It runs the album's
 * routes on its own SQLite database, and reserves its bytes at the *ledger*, the object that keeps
 * the quotas of all albums.
 *
 * It is separate from the object of the group's mailbox, which holds the edits, for two reasons. A
 * large transfer must not delay an edit. And the files must outlast the mailbox: when the group
 * gets a new link, the new link's album does not copy the files, but goes on reading them from the
 * old album, which it calls its *neighbour*.
 */
import { encodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { sha256 } from '../../../dynamo/core/bytes/hash.ts'
import { assert } from '../../../dynamo/core/errors.ts'
import { gateFor } from '../../admission/gate.ts'
import { Album } from '../../albums/album.ts'
import type { Fence } from '../../albums/host.ts'
import type { FileLimits } from '../../albums/limits.ts'
import { headsIn, headsPrefix } from '../../albums/objects.ts'
import type { FileLedger } from '../../albums/quotas.ts'
import { RecordCache } from '../../albums/record-cache.ts'
import { FileRoutes } from '../../routes/albums/routes.ts'
import { albumRouteOf } from '../../routes/albums/url.ts'
import { FetchTransfer } from '../mailboxes/fetch-transfer.ts'
import { LedgerClient } from '../mailboxes/ledger-object.ts'
import { hasMailbox } from '../mailboxes/mailbox-question.ts'
import { dayMs, type RelayContext } from '../runtime/context.ts'
import type { Bindings, ObjectState, ObjectStorage } from '../runtime/types.ts'
import { answerNeighbour, remoteNeighbour } from './neighbours.ts'
import { SqlBucket } from './sql-bucket.ts'

/** Maintenance is rare, because each run is billed as three requests and a row for each chunk. */
const maintainEveryMs = 7 * dayMs
/**
 * The album's id is stored under this name, because an alarm is not told the name of its object.
 */
const idPath = 'id'

export class AlbumObject {
  readonly #storage: ObjectStorage
  readonly #bindings: Bindings
  readonly #context: RelayContext
  readonly #bucket: SqlBucket
  readonly #routes: FileRoutes
  #album: Promise<Album> | undefined
  /**
   * The number of requests that are using the album. `alarm` drops no storage while there is one.
   */
  #users = 0

  constructor({ storage }: ObjectState, bindings: Bindings, context: RelayContext) {
    const { clock, admit, report, fileQuota } = context
    this.#storage = storage
    this.#bindings = bindings
    this.#context = context
    this.#bucket = new SqlBucket(storage)
    this.#routes = new FileRoutes({
      useAlbum: (id, work) => this.#use(id, work),
      gate: gateFor(context, fileQuota),
      clock,
      admit,
      report,
      warn: (_, message) => report(new Error(message))
    })
  }

  fetch(request: Request): Promise<Response> {
    const route = albumRouteOf(request.url)
    if (route === undefined) return answerNeighbour(request, id => this.#albumOf(id))
    const transfer = new FetchTransfer(request, this.#context.clock)
    this.#routes.serve(route, transfer).catch(this.#context.report)
    return transfer.response
  }

  async alarm(): Promise<void> {
    const id = await this.#bucket.read(idPath)
    if (id === undefined) return
    // The runtime repeats a failed alarm only a few times, so the next one is set first.
    await this.#setAlarm()
    // With files off, the album waits unchanged for the day when they are on again.
    if (this.#context.files === undefined) return
    const album = await this.#albumOf(new TextDecoder().decode(id))
    await album.maintain()
    if (album.isAbsent && this.#users === 0) await this.#bucket.drop()
  }

  async #use<Result>(id: string, work: (album: Album) => Promise<Result>): Promise<Result> {
    this.#users++
    try {
      return await work(await this.#albumOf(id))
    } finally {
      this.#users--
    }
  }

  #albumOf(id: string): Promise<Album> {
    const limits = this.#context.files
    assert(limits !== undefined, 'the Worker passes on no request while files are off')
    return (this.#album ??= this.#open(id, limits).catch((error: unknown) => {
      this.#album = undefined
      throw error
    }))
  }

  async #open(id: string, limits: FileLimits): Promise<Album> {
    const { RELAY_ALBUMS: albums, RELAY_MAILBOXES: mailboxes } = this.#bindings
    assert(albums !== undefined, 'the Worker has checked its bindings')
    const heads = headsIn(await this.#bucket.list(headsPrefix(id)))
    const host = {
      bucket: this.#bucket,
      clock: this.#context.clock,
      limits,
      sha256,
      fence: this.#fenceAfter(heads.at(-1)?.stamp ?? '0'),
      ledger: this.#ledger(id),
      hasMailbox: (otherId: string) => hasMailbox(mailboxes, otherId),
      neighbour: (otherId: string) => remoteNeighbour(albums, otherId),
      count: () => undefined
    }
    return new Album(id, heads, host, new RecordCache())
  }

  /**
   * A *fence* gives each write an ascending stamp, and keeps an outdated process from writing. Here
   * a counter is enough, because Cloudflare runs only one instance of an object, and a write to
   * SQLite never takes effect late.
   */
  #fenceAfter(stamp: string): Fence {
    let writes = Number.parseInt(stamp, 16)
    return {
      nextStamp: () => (++writes).toString(16).padStart(20, '0'),
      confirm: () => this.#storage.sync()
    }
  }

  /**
   * Connects the album to the ledger's object. `grow(growth, false)` only asks whether the bytes
   * would fit, and `grow(growth, true)` reserves them. An answer with a `reason` is a refusal.
   *
   * An album's first change begins with a reservation, so the first reservation also sets the
   * album's *alarm*, the timer by which Cloudflare wakes this object for its maintenance.
   */
  #ledger(id: string): FileLedger {
    const ledger = new LedgerClient(this.#bindings, 'files')
    return {
      offer: growth => ledger.grow(growth, false),
      reserve: async growth => {
        if (this.#bucket.isUnused) {
          // Anybody can make up an album's id. The two writes below are billed, so a request that a
          // quota refuses must not cause them. This first call therefore only asks, and reserves
          // nothing.
          const offer = await ledger.grow(growth, false)
          if ('reason' in offer) return offer
          // The alarm is set before the reservation. If this object crashes between the reservation
          // and its commit, the alarm gives the bytes back.
          await this.#bucket.replace(idPath, encodeUtf8(id))
          await this.#setAlarm()
        }
        return ledger.grow(growth, true)
      },
      settle: (otherId, { payer, bytes }) => ledger.settle(otherId, { payer, bytes })
    }
  }

  #setAlarm(): Promise<void> {
    return this.#storage.setAlarm(this.#context.clock.wallMs() + maintainEveryMs)
  }
}
