/**
 * A *mailbox* is the encrypted log of a group's data at a relay. Its files are *segments*, and each
 * holds *entries*, one for each key. This class keeps track of what the device has merged from one
 * mailbox, so that a visit downloads only what is new. It stores a *checkpoint*, which names the
 * merged segments (`checkpoint.ts`), and for each segment a *manifest*, which lists the segment's
 * entries (`manifest.ts`).
 *
 * The invariant: the replica has durably merged every *live* entry of the checkpoint's segments,
 * which is every entry that no newer segment replaces. All of this is a cache, and without it the
 * device downloads the mailbox again.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import type { StorageOperation } from '../../../dynamo/ports/storage.ts'
import { metaKey } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { firstIntact, intactRows } from '../../engine/disk/intact-rows.ts'
import type { Run } from '../../engine/driver/run.ts'
import { TimeSlice } from '../../engine/runtime/time-slice.ts'
import type { Summary } from '../format/body.ts'
import { segmentBytesOf } from '../../../relay-formats/listing.ts'
import { checkpointName, checkpointRow, noCheckpoint, type Checkpoint } from './checkpoint.ts'
import { Contents } from './contents.ts'
import { decodeManifest, encodeManifest, type Manifest } from './manifest.ts'

export function storedBytesOf(names: readonly string[]): number {
  return names.reduce((sum, name) => sum + segmentBytesOf(name), 0)
}

export class KnownMailbox {
  /**
   * The manifests by segment, also those of a download that was cut short. The first call of {@link
   * contents} loads them.
   */
  readonly manifests: Map<string, Manifest> = new Map()
  readonly #run: Pick<Run, 'storage' | 'clock'>
  readonly #rowName: string
  /** The segments whose row the next `save` writes, or deletes if `manifests` lacks the segment. */
  readonly #unsavedManifests = new Set<string>()
  #checkpoint = noCheckpoint
  #savedCheckpoint: Checkpoint | undefined
  #contents: Contents | undefined

  constructor(run: Pick<Run, 'storage' | 'clock'>, relay: string, mailboxId: string) {
    this.#run = run
    this.#rowName = checkpointName(relay, mailboxId)
  }

  get checkpoint(): Checkpoint {
    return this.#checkpoint
  }

  /** Reads only the checkpoint, which is all that a visit without news needs. */
  async open(): Promise<void> {
    if (this.#savedCheckpoint !== undefined) return
    const row = await firstIntact(this.#run.storage, [metaKey(this.#rowName)])
    this.#checkpoint = checkpointRow.decode(row) ?? noCheckpoint
    this.#savedCheckpoint = this.#checkpoint
  }

  /**
   * Returns the index of the checkpoint's entries. The first call reads the manifests, and forgets
   * the checkpoint if one is missing.
   */
  async contents(): Promise<Contents> {
    if (this.#contents !== undefined) return this.#contents
    const { names } = this.#checkpoint
    const contents = new Contents()
    const prefix = this.#manifestKey('')
    const nameOf = (key: Uint8Array): string => toMapKey(key.subarray(prefix.length))
    const damaged = (key: Uint8Array): void => void this.#unsavedManifests.add(nameOf(key))
    const slice = new TimeSlice(this.#run.clock)
    for await (const { key, value } of intactRows(this.#run.storage, { prefix }, damaged)) {
      const name = nameOf(key)
      const manifest = decodeManifest(name, value)
      if (manifest === undefined) continue
      this.manifests.set(name, manifest)
      if (names.includes(name)) contents.add(manifest.entries)
      await slice.pauseIfOver()
    }
    this.#contents = contents
    if (!names.every(name => this.manifests.has(name))) this.forget()
    return this.#contents
  }

  readonly isHistory = (name: string): boolean => this.manifests.get(name)?.isHistory === true

  /** Call this only once the replica has durably merged what the manifest says. */
  setManifest(name: string, manifest: Manifest): void {
    this.manifests.set(name, manifest)
    this.#unsavedManifests.add(name)
  }

  /**
   * Moves the checkpoint to a listing that the replica has fully merged, and drops other manifests.
   */
  advance(names: readonly string[], summary: Summary | undefined, contents: Contents): void {
    this.#checkpoint = { names, summary, localDigest: '' }
    this.#contents = contents
    const listed = new Set(names)
    for (const name of this.manifests.keys()) {
      if (listed.has(name)) continue
      contents.deleted(name)
      this.manifests.delete(name)
      this.#unsavedManifests.add(name)
    }
  }

  /**
   * Records that the replica has exactly the entries of the checkpoint, for as long as the digest
   * of its content is `localDigest`.
   */
  markEqual(localDigest: string): void {
    if (localDigest !== this.#checkpoint.localDigest)
      this.#checkpoint = { ...this.#checkpoint, localDigest }
  }

  forget(): void {
    this.advance([], undefined, new Contents())
  }

  /** Writes all changes in one batch. */
  async save(): Promise<void> {
    const checkpoint = this.#checkpoint
    const batch = [...this.#unsavedManifests].map((name): StorageOperation => {
      const key = this.#manifestKey(name)
      const manifest = this.manifests.get(name)
      return manifest
        ? { type: 'put', key, value: encodeManifest(manifest) }
        : { type: 'delete', key }
    })
    // `save` is also called after a sync that has failed before `open` read the stored checkpoint.
    // The checkpoint is then still the empty one, which must not overwrite the stored one.
    if (checkpoint !== (this.#savedCheckpoint ?? noCheckpoint))
      batch.push({
        type: 'put',
        key: metaKey(this.#rowName),
        value: checkpointRow.encode(checkpoint)
      })
    if (batch.length === 0) return
    try {
      await this.#run.storage.write(batch)
    } catch {
      // A full disk must not keep edits from the mailbox. The next call tries again.
      return
    }
    this.#unsavedManifests.clear()
    this.#savedCheckpoint = checkpoint
  }

  #manifestKey(segment: string): Uint8Array {
    return metaKey(`${this.#rowName}/${segment}`)
  }
}
