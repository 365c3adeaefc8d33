/**
 * The `Remote` to which a device uploads a group's files, and from which it downloads them
 * (`files/remote.ts`). An *album* is the group's file store at one relay, under one invite link. An
 * upload goes to each relay's album, and a download tries one album after another.
 */
import type { Row } from '../../files/device.ts'
import type { FileRange, OnPart, Remote, UploadHooks, UploadResult } from '../../files/remote.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Album } from '../../relay-formats/album-port.ts'
import { PacedUpload, type UploadSteps } from './paced-upload.ts'
import { nameOfPath } from './paths.ts'

export interface AlbumRemoteDependencies {
  /** The group's album at each of its relays. */
  readonly albums: readonly Album[]
  /**
   * The albums of earlier links, and those at relays that the app has dropped. They keep a file
   * until it has been copied to the current albums.
   */
  readonly earlierAlbums: readonly Album[]
  readonly beforePart: UploadSteps['beforePart']
  /** Aborts when the group leaves the link of `albums`. */
  readonly left: AbortSignal
}

export class AlbumRemote implements Remote {
  #dependencies!: AlbumRemoteDependencies
  #uploads!: readonly PacedUpload[]

  constructor(dependencies: AlbumRemoteDependencies) {
    this.relink(dependencies)
  }

  relink(dependencies: AlbumRemoteDependencies): void {
    this.#dependencies = dependencies
    this.#uploads = dependencies.albums.map(album => new PacedUpload(album))
  }

  /**
   * Uploads a file. If the group gets a new link meanwhile, the upload starts again at the new
   * albums, because a removed person can read the old ones.
   */
  async upload(
    row: Row,
    blob: Blob,
    hooks: UploadHooks,
    ended: AbortSignal
  ): Promise<UploadResult> {
    for (;;) {
      const { left } = this.#dependencies
      const uploading = this.#upload(row, blob, hooks, AbortSignal.any([ended, left]))
      await Promise.allSettled([uploading])
      if (ended.aborted || !left.aborted) return uploading
    }
  }

  /**
   * Uploads to every relay, and succeeds if one relay has stored the file. A relay that has failed
   * gets the file later, when the periodic check of the albums finds it missing (`sweeper.ts`).
   */
  async #upload(
    { path }: Row,
    blob: Blob,
    { beforeSending, onProgress }: UploadHooks,
    ended: AbortSignal
  ): Promise<UploadResult> {
    const uploads = this.#uploads
    // The offset is given as 0, because each relay may have a different part of the file. Each
    // upload asks its own relay where to resume.
    await beforeSending(0)
    const steps = { beforePart: this.#dependencies.beforePart, onProgress }
    const failures: unknown[] = []
    for (const upload of uploads)
      await upload
        .send(nameOfPath(path), blob, steps, ended)
        .catch((error: unknown) => failures.push(error))
    if (failures.length === uploads.length) throw leastFinalError(failures)
    return { isStored: true }
  }

  async download({ path, offset }: FileRange, ended: AbortSignal, onPart: OnPart): Promise<void> {
    const { albums, earlierAlbums } = this.#dependencies
    const name = nameOfPath(path)
    const failures: unknown[] = []
    // If an album fails halfway, the next one goes on from `position`. `delivering` chains the
    // calls of `onPart`, so that they run in order.
    let position = offset
    let delivering = Promise.resolve()
    const onBytes = (bytes: Uint8Array<ArrayBuffer>): void => {
      position += bytes.length
      delivering = delivering.then(() => onPart(bytes))
    }
    for (const album of [...albums, ...earlierAlbums]) {
      try {
        await album.read(name, position, onBytes, ended)
        return await delivering
      } catch (error) {
        await delivering
        if (ended.aborted) throw error
        // Only failures of the current albums are reported. An earlier link's album may be at a
        // relay that is gone for good, so its failure says nothing about the file.
        if (albums.includes(album)) failures.push(error)
      }
    }
    throw leastFinalError(failures)
  }
}

/**
 * Picks the error to report when all relays have failed: a network error first, then
 * `ERR_NOT_FOUND`, and then any other. Say that one relay refuses a file, and the other is
 * unreachable. The caller gets the network error and tries again, because the second relay may
 * still take the file.
 */
function leastFinalError(failures: readonly unknown[]): unknown {
  const withCode = (code: StoreError['code']): unknown =>
    failures.find(error => error instanceof StoreError && error.code === code)
  return withCode('ERR_NETWORK') ?? withCode('ERR_NOT_FOUND') ?? failures[0]
}
