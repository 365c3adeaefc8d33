/**
 * The HTTP routes of *albums*, each of which holds one group's files at a relay.
 * `relay/albums/README.md` lists them. A GET reads the album's state or downloads a file. A POST is
 * a part of an upload, or a *statement*, which lists the files that the group still needs.
 *
 * A *transfer* is one request with its answer, on Node.js or on Cloudflare. A transfer passes three
 * checks before it reaches the `Album`. The `meter` charges its traffic and its memory to the
 * caller's IP address, and throws a *refusal* at a limit. The operator's option `admit` may deny
 * it. And a large transfer waits for a *permit*, which limits how many bytes are in memory at once
 * (`backpressure.ts`).
 */
import { Counts } from '../../../dynamo/core/containers/counts.ts'
import type { StoreError } from '../../../dynamo/core/errors.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import {
  bytesOfName,
  hashedChunkBytes,
  isFileName,
  partBytesMax,
  statementBytesMax
} from '../../../relay-formats/album.ts'
import { signatureBytes } from '../../../relay-formats/envelope.ts'
import { isFullError } from '../../../store/support/bucket.ts'
import { checkAdmission, type Admit } from '../../admission/admit-hook.ts'
import type { Gate } from '../../admission/gate.ts'
import { costBytes, RequestMeter } from '../../admission/request-meter.ts'
import type { Album } from '../../albums/album.ts'
import { albumRefusal, quotaRefusal } from '../../albums/refusal.ts'
import { isRefusal } from '../../mailboxes/refusal.ts'
import { jsonAnswer, type Answer } from '../../transport/answers.ts'
import type { Transfer } from '../../transport/transfer.ts'
import { withFilesHeader, refusalAnswer, type FileRefusal } from './answers.ts'
import { Backpressure, type Permit } from './backpressure.ts'
import type { AlbumRoute } from './url.ts'

export interface FileRouteDependencies {
  readonly useAlbum: <Result>(
    id: string,
    work: (album: Album) => Promise<Result>
  ) => Promise<Result>
  readonly gate: Gate
  readonly clock: Clock
  readonly admit: Admit | undefined
  readonly report: (failure: unknown) => void
  /** Tells the operator that a quota of storage is reached. */
  readonly warn: (kind: string, message: string) => void
}

export const fileCalls = ['state', 'names', 'statement', 'upload', 'part', 'download'] as const

const bodyBytesMax = Math.max(partBytesMax, statementBytesMax) + signatureBytes

const malformed = (): StoreError => albumRefusal('malformed')

export class FileRoutes {
  readonly requests: Counts<(typeof fileCalls)[number]> = new Counts()
  readonly meter: RequestMeter<FileRefusal>
  readonly #dependencies: FileRouteDependencies
  readonly #backpressure: Backpressure

  constructor(dependencies: FileRouteDependencies) {
    this.#dependencies = dependencies
    this.#backpressure = new Backpressure(dependencies.clock)
    this.meter = new RequestMeter(dependencies.gate, dependencies.report)
  }

  async serve(route: AlbumRoute, transfer: Transfer): Promise<void> {
    const answer = await this.#answer(route, transfer).then(withFilesHeader, (error: unknown) =>
      this.#refuse(error)
    )
    await this.meter.finish(transfer, answer)
  }

  async #answer(route: AlbumRoute, transfer: Transfer): Promise<Answer> {
    const { admit } = this.#dependencies
    const { method, address, headers } = transfer
    this.meter.begin(transfer)
    if (method !== 'GET' && method !== 'POST') throw malformed()
    if (route.name !== undefined && !isFileName(route.name)) throw malformed()
    const action = method === 'GET' ? 'read' : 'append'
    await transfer.unlessAborted(() =>
      checkAdmission(admit, { mailbox: route.id, action, address, headers })
    )
    if (method === 'POST') return this.#write(route, transfer)
    // A GET with a file's name downloads that file, or with `?upload` asks how far its upload is.
    if (route.name !== undefined && !route.query.has('upload'))
      return this.#download(route, route.name, transfer)
    const answer = await this.#inAlbum(route, transfer, album => this.#read(route, album, address))
    this.meter.countAnswer(transfer, answer)
    return answer
  }

  async #read({ name, query }: AlbumRoute, album: Album, address: string): Promise<Answer> {
    if (name !== undefined) {
      this.requests.add('upload', 1)
      return jsonAnswer(200, await album.uploadState(name, address))
    }
    if (!query.has('names') && !query.has('statement')) {
      this.requests.add('state', 1)
      return jsonAnswer(200, await album.state())
    }
    // A statement is a list of names too, so both count as one kind of request.
    this.requests.add('names', 1)
    if (query.has('names')) return jsonAnswer(200, { names: await album.names() })
    const body = await album.lastStatement()
    return body === undefined ? { status: 204 } : { status: 200, body }
  }

  async #write(route: AlbumRoute, transfer: Transfer): Promise<Answer> {
    const { name, query } = route
    const { address, headers } = transfer
    this.requests.add(name === undefined ? 'statement' : 'part', 1)
    const announcedBytes = Number(headers['content-length'] ?? bodyBytesMax)
    if (announcedBytes > bodyBytesMax) throw malformed()
    this.#dependencies.gate.charge(address, costBytes.signature)
    const permit = await this.#backpressure.acquire(announcedBytes, transfer.signal)
    try {
      const receiving = this.meter.receive(transfer, bodyBytesMax, malformed)
      // The permit is released early if the body takes long to arrive, so that a slow client does
      // not hold up the others.
      const cancelPermitTimer = permit.awaitClient()
      const body = await receiving.finally(cancelPermitTimer)
      const fields = await this.#inAlbum<object>(route, transfer, album =>
        name === undefined
          ? album.acceptStatement(body, address)
          : album.acceptPart(name, Number(query.get('offset') ?? Number.NaN), body, address)
      )
      return jsonAnswer(200, fields)
    } finally {
      permit.release()
    }
  }

  /**
   * Streams a file, one chunk at a time, and each chunk waits for a permit of its own. The first
   * chunk is read before the answer begins. A file that is missing then still gets an error status,
   * which could not be sent later.
   */
  async #download(route: AlbumRoute, name: string, transfer: Transfer): Promise<Answer> {
    this.requests.add('download', 1)
    const offset = Number(route.query.get('from'))
    const nextChunk = await this.#inAlbum(route, transfer, album => album.read(name, offset))
    const chunkBytes = Math.min(bytesOfName(name), hashedChunkBytes)
    let remainingBytes = bytesOfName(name) - offset
    let permit: Permit | undefined
    const readChunk = async (): Promise<Uint8Array | undefined> => {
      // The HTTP server asks for a chunk only after it has sent the previous one. So that one's
      // permit and memory are free now.
      permit?.release()
      this.meter.releaseChunk(transfer)
      const isFirstRead = permit === undefined
      // The first read is made even if no byte remains, as for an empty file.
      if (remainingBytes === 0 && !isFirstRead) return undefined
      permit = await this.#backpressure.acquire(chunkBytes, transfer.signal)
      // Once the chunk is read, the client must receive it. `awaitClient` starts a timer that
      // releases the permit if that takes long, so that a slow client does not hold up others.
      const chunk = await this.meter.shares
        .useStorage(transfer, chunkBytes, nextChunk)
        .finally(permit.awaitClient)
      if (chunk === undefined) return undefined
      remainingBytes -= chunk.length
      this.meter.countTraffic(transfer, 'sent', chunk.length)
      return chunk
    }
    let unsentFirstChunk = await readChunk()
    // The offset may lie inside a chunk. That chunk was read whole, so its bytes before the offset
    // count for the limits too.
    this.#dependencies.gate.charge(transfer.address, offset % hashedChunkBytes)
    const next = async (): Promise<Uint8Array | undefined> => {
      const chunk = unsentFirstChunk
      unsentFirstChunk = undefined
      try {
        return chunk ?? (await readChunk())
      } catch (error) {
        // The status is sent already, so the refusal is only counted, and its answer is dropped.
        this.#refuse(error)
        throw error
      }
    }
    return { status: 200, stream: { bytes: bytesOfName(name) - offset, next } }
  }

  #inAlbum<Result>(
    { id }: AlbumRoute,
    transfer: Transfer,
    work: (album: Album) => Promise<Result>
  ): Promise<Result> {
    // `useStorage` is a semaphore for each IP address, which limits its calls to the storage. The 0
    // says that no memory is counted in advance for what this call reads.
    return this.meter.shares.useStorage(transfer, 0, () => this.#dependencies.useAlbum(id, work))
  }

  /** Turns any error into the answer of a refusal, and warns the operator of a full quota. */
  #refuse(error: unknown): Answer {
    const refused = isRefusal(error) ? error : storageRefusal(error)
    const { message } = refused
    const reason = this.meter.countRefusal(refused)
    const answer = refusalAnswer(reason, message)
    const isOutOfStorage = answer.status === 507
    if (isOutOfStorage)
      this.#dependencies.warn(`files ${reason}`, `A file was refused: "${message}"`)
    return answer
  }
}

function storageRefusal(cause: unknown): StoreError {
  if (!isFullError(cause)) return albumRefusal('storage', cause)
  const message = "The relay's storage is full. Its operator must make room."
  return quotaRefusal({ reason: 'storedBytesMax', message }, cause)
}
