/**
 * Bounds the bytes of each user. The storage is listed at most once a minute for a user, and an
 * announced file counts at once, so uploads that run together cannot pass the bound.
 */
import { RecentMap } from '../../../core/containers/recent-map.ts'
import { StoreError } from '../../../core/errors.ts'
import { countedBytes } from '../reference.ts'
import { permitMs, type Announced, type FileStorage } from './file-storage.ts'

interface Account {
  listed: { readonly at: number; readonly sizes: Promise<Map<string, number>> } | undefined
  readonly announced: Map<string, { readonly bytes: number; readonly at: number }>
}

const usersMax = 4096
const listingMs = 60_000

export class Usage {
  readonly #storage: FileStorage
  readonly #bytesMax: number
  #accounts = new RecentMap<string, Account>(usersMax)

  constructor(storage: FileStorage, bytesMax: number) {
    this.#storage = storage
    this.#bytesMax = bytesMax
  }

  /** Throws `ERR_QUOTA` if the user has no room for the file. */
  async reserve(user: string, file: Announced): Promise<void> {
    const now = Date.now()
    const account: Account = this.#accounts.get(user) ?? { listed: undefined, announced: new Map() }
    this.#accounts.set(user, account)
    if (account.listed === undefined || now - account.listed.at > listingMs)
      account.listed = { at: now, sizes: this.#storage.sizes(user) }
    const listed = await account.listed.sizes.catch((error: unknown) => {
      account.listed = undefined
      throw error
    })
    const { announced } = account
    // A URL that was signed for more bytes is still valid.
    const bytes = Math.max(file.bytes, announced.get(file.path)?.bytes ?? 0)
    let total = countedBytes(bytes)
    for (const size of listed.values()) total += countedBytes(size)
    for (const [path, other] of announced) {
      if (now - other.at > permitMs) announced.delete(path)
      else if (path !== file.path && !listed.has(path)) total += countedBytes(other.bytes)
    }
    if (total > this.#bytesMax)
      throw new StoreError('ERR_QUOTA', `The files of a user may have ${this.#bytesMax} bytes.`)
    announced.set(file.path, { bytes, at: now })
  }

  /** Counts anew, because files were deleted. */
  reset(): void {
    this.#accounts = new RecentMap(usersMax)
  }
}
