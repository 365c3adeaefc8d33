/**
 * Repairs the data folder of a stopped peer, for the command line. It is a module of its own, so
 * that a program which only runs a peer does not load the repair code.
 */
import { ed25519Identity } from '../../adapters/identity/ed25519-identity.ts'
import { repairFolder } from '../../adapters/filesystem/salvage/repair-folder.ts'
import { describeStorage } from '../../store/engine/disk/storage-state.ts'

/** A prepared repair of a data folder, to apply or discard; see `repairFolder`. */
export interface DataRepair {
  /** What is wrong with the files, in plain words. */
  readonly problems: readonly string[]
  /** True when nothing is missing. */
  readonly isWhole: boolean
  /** How many keys the repair has recovered. `hints` and `bytes` also count what is recovered. */
  readonly keys: number
  readonly hints: number
  readonly bytes: number
  /**
   * The storage's size before the damage, or `undefined` if the damage has destroyed that number
   * too.
   */
  readonly bytesBefore: number | undefined
  /** The peer that the folder belongs to, or `undefined` when its key pair is lost. */
  readonly peerId: string | undefined
  readonly cluster: string | undefined
  /** Replaces the stored rows with the recovered ones. Returns the folder with the old files. */
  apply(): Promise<string>
  /** Unlocks the data folder, and discards the repair if it was not applied. */
  end(): Promise<void>
}

/** Finds out what can be saved of a peer's data folder. The folder stays as it is until `apply`. */
export async function repairData(folder: string): Promise<DataRepair> {
  const { problems, saved, storage, apply, end } = await repairFolder(folder)
  try {
    await storage.open()
    const described = await describeStorage(storage, seed => ed25519Identity(seed).peerId)
    await storage.close()
    const { isWhole, bytes, bytesBefore } = saved
    return { problems, isWhole, bytes, bytesBefore, ...described, apply, end }
  } catch (error) {
    await end()
    throw error
  }
}
