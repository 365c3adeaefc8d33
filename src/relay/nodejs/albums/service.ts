/**
 * Runs the *albums* of a Node.js relay, each of which holds one group's files: their HTTP routes,
 * their periodic maintenance and their metrics. The albums lie in the same *bucket*, a folder or
 * S3, as the mailboxes with the groups' edits.
 */
import { hash } from 'node:crypto'
import { isUrl } from '../../../adapters/buckets/s3-location.ts'
import type { Bucket } from '../../../store/support/bucket.ts'
import { pause } from '../../../store/support/pause.ts'
import { Semaphore } from '../../../store/support/semaphore.ts'
import { AlbumStore } from '../../albums/album-store.ts'
import type { AlbumBucket } from '../../albums/host.ts'
import type { FileLimits } from '../../albums/limits.ts'
import type { MailboxStore } from '../../mailboxes/mailbox-store.ts'
import { FileRoutes, type FileRouteDependencies } from '../../routes/albums/routes.ts'
import { fileMetrics } from './metrics.ts'

const maintainEveryMs = 60_000
/**
 * A bucket serves only a few calls at once. Albums may use only this many of them, so that an edit
 * which is appended to a mailbox need not wait behind files.
 */
const callsAtOnce = { folder: 1, s3: 8 } as const

interface Dependencies extends Omit<FileRouteDependencies, 'useAlbum'> {
  readonly bucket: Bucket
  readonly mailboxes: MailboxStore
  readonly limits: FileLimits
}

export class FileService {
  readonly routes: FileRoutes
  readonly #store: AlbumStore
  readonly #dependencies: Dependencies

  constructor(dependencies: Dependencies) {
    const { bucket, mailboxes, limits, clock } = dependencies
    this.#dependencies = dependencies
    this.#store = new AlbumStore({
      bucket: throttled(bucket),
      mailboxes,
      limits,
      clock,
      sha256: bytes => hash('sha256', bytes, 'buffer')
    })
    this.routes = new FileRoutes({
      ...dependencies,
      useAlbum: (id, work) => this.#store.use(id, work)
    })
  }

  /**
   * Every minute until `signal` aborts, maintains a batch of the albums that are due, which each is
   * once a day. It reports failures, and never rejects.
   */
  async keepMaintaining(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.#store.maintain(signal).catch(this.#dependencies.report)
      await pause(this.#dependencies.clock, maintainEveryMs, signal)
    }
  }

  flush(): Promise<void> {
    return this.#store.flush()
  }

  metrics(): string {
    return fileMetrics(this.#store.counts, this.routes)
  }
}

function throttled(bucket: Bucket): AlbumBucket {
  const calls = new Semaphore(isUrl(bucket.location) ? callsAtOnce.s3 : callsAtOnce.folder)
  return {
    replace: (name, bytes) => calls.run(() => bucket.replace(name, bytes)),
    read: name => calls.run(() => bucket.read(name)),
    list: prefix => calls.run(() => bucket.list(prefix)),
    delete: async names => (names.length === 0 ? undefined : calls.run(() => bucket.delete(names)))
  }
}
