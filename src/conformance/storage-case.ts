/** What a case of the storage suite works on, and how it is registered. */
import type { Storage } from '../dynamo/ports/storage.ts'

/** A storage location, with hooks to manipulate it from outside. */
export interface StorageUnderTest {
  /**
   * Returns a storage for this location that is not open yet. Each call may return a new object. A
   * storage that has its data in the object itself, such as one in memory, returns the same one.
   */
  storage(): Storage
  /** Removes the location. All its storages are closed. */
  dispose(): Promise<void>
  /**
   * Makes the closed location look as if a later release had written it. Leave it out if the
   * storage does not record the version of its format.
   */
  makeNewer?(): Promise<void>
  /** Undoes `makeNewer`. */
  makeCurrent?(): Promise<void>
  /**
   * Flips a bit in the stored value of `key` while the location is closed. Leave out where stored
   * bytes cannot be corrupted.
   */
  damage?(key: Uint8Array): Promise<void>
  /**
   * Removes the location while a storage is open, like deleting the folder or clearing site data.
   * Omit it if that cannot happen.
   */
  vanish?(): Promise<void>
}

/** What a case gets: an opened storage, and its location. */
export type StorageCase = (storage: Storage, place: StorageUnderTest) => Promise<void>

/** Registers one case. */
export type RegisterCase = (
  name: string,
  run: StorageCase,
  settings?: { readonly bytesMax?: number }
) => void
