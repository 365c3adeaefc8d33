/** The public types of `dynamesh/groups/files`. */
import type { FileReference } from '../../files/reference.ts'
import type { Files } from '../../files/types.ts'
import type { ExportOptions, ImportOptions, ImportResult } from '../../store/api/device.ts'
import type { Peer } from '../../store/api/peer.ts'

/** The options of `groupFiles`. */
export interface GroupFilesOptions {
  /**
   * Returns the file references in a group's entries. The list may have `null` and `undefined` for
   * entries without a file. The relay deletes a file 30 days after its reference has gone from all
   * entries. You need not list the references in an entry's `conflicts`: those files are kept for
   * each entry that this function reads.
   *
   * Read the entries with `entries`, `get`, `range` or `neededFilesOf`, and not from a live value
   * or a copy in memory, so that the device sees which collections you have read. That matters for
   * `encrypted` values and Yjs documents, which the device cannot search for references itself. In
   * a group with such values, the device compares two calls of this function. It lets the relay
   * delete a file only if an earlier call has listed the file, and a later call does not. The later
   * call must also have read every collection of such values that the earlier call read. If your
   * page reads something else while this function runs, the device counts that as a read of this
   * function, so an unused file may stay.
   */
  readonly needed: (peer: Peer) => Promise<Iterable<FileReference | null | undefined>>
  /** The largest file that `add` takes and `get` downloads. @default 32 MB */
  readonly fileBytesMax?: number | undefined
  /**
   * The most bytes that a group's cached files take on this device. If the device's disk is full,
   * cached files of any group are evicted to make room for an edit or a new file. Files that are
   * not uploaded yet, and those that you have pinned with `keep`, are never evicted, and do not
   * count towards this limit.
   * @default 256 MiB
   */
  readonly cacheBytesMax?: number | undefined
}

/** A file that a backup lacks. It has only a `path` unless the option `needed` has listed it. */
export interface MissingFile extends Partial<FileReference> {
  /** The `path` of the file's reference. */
  readonly path: string
  /**
   * True if `needed` does not list the file, as with a photo in the bin, and the relay says that it
   * does not have it. Such a file fails no backup.
   */
  readonly isGone?: true
}

/** What `files.export()` gives. */
export interface GroupBackup {
  /** The group's entries and files. It is not encrypted. */
  readonly backup: Blob
  /**
   * The files that it lacks, because neither this device nor a reachable relay has them. Without
   * `allowIncomplete`, each of them `isGone`.
   */
  readonly missing: readonly MissingFile[]
}

/** Something that still depends on a relay. */
export interface MissingPart {
  /**
   * `'entries'`: no other relay has them yet, or the old relay cannot be read. `'files'`: some are
   * only at the old relay, or a relay cannot be asked. `'keyring'`: no other relay has the keyring
   * of this device's user. `'members'`: after `moveToRelays`, some have yet to fetch the new link
   * from the old relay. `'invitations'`: open invitations name the old relay, so withdraw them and
   * invite again.
   */
  readonly kind: 'entries' | 'files' | 'keyring' | 'members' | 'invitations'
  /** How many files, members or invitations, if that is known. */
  readonly count?: number
  /** A sentence for the app's author. */
  readonly message: string
}

/** What `files.checkSwitchOff(relay)` gives. */
export interface SwitchOffCheck {
  /** True if nothing is `missing`, so that this group can do without the relay. */
  readonly isSafe: boolean
  /** What the group's other relays still lack. */
  readonly missing: readonly MissingPart[]
}

/**
 * The files of one group on this device. They close when the group's peer stops. No call deletes a
 * file: the relay does that once no entry has referred to it for 30 days.
 */
export interface GroupFiles extends Pick<
  Files,
  'get' | 'live' | 'keep' | 'release' | 'uploads' | 'retry' | 'discard'
> {
  /**
   * Encrypts a file, and resolves when it is on this device's disk, also offline. The upload follows.
   * Put the reference into an entry. A photo or a video loses its GPS position, unless
   * `keepLocation` is true.
   *
   * @throws StoreError `ERR_READ_ONLY` if the group `isReadOnly`, `ERR_VALUE_TOO_LARGE`, and `ERR_QUOTA` if the
   * device's disk is full
   * @example const receipt = await groups.files.of(peer).add(new Blob(['…'], { type: 'image/jpeg' }))
   */
  add(blob: Blob, options?: { readonly keepLocation?: boolean }): Promise<FileReference>
  /**
   * Says whether the group would lose anything if you switched `relay` off. It first copies what it
   * can from there to the group's other relays. Whatever it cannot check counts as missing.
   *
   * The check does not cover viewers, so ask them yourself. Nor does it cover other people's
   * keyrings, which share a person's groups among her devices. Ben's keyring moves to the other
   * relays at his next visit, and until then his saved device link needs the old relay. If copying
   * files fails, `groups.sync()` reports that, and tries again.
   *
   * @throws StoreError `ERR_READ_ONLY` if the group `isReadOnly`, and `ERR_OPTIONS` for a relay that is not the group's, as 90 days after it has left the option `relays`
   * @example const { isSafe, missing } = await groups.files.of(peer).checkSwitchOff('http://localhost:4310')
   */
  checkSwitchOff(relay: string): Promise<SwitchOffCheck>
  /**
   * Lets the relay delete, after 30 days, the unused files that a device otherwise keeps to be
   * safe. These are all files that `needed` omits, even those whose reference this device has never
   * seen. A file still stays if the device finds its reference in a value that it can search.
   *
   * Call it only on an owner's wish, and in the app's newest version. An older version would give
   * up the files of an `encrypted` collection that its `needed` does not know.
   *
   * @throws StoreError `ERR_READ_ONLY` if the group `isReadOnly`, and `ERR_NETWORK` unless the device is up to date
   * @example await groups.files.of(peer).freeUnneeded()
   */
  freeUnneeded(): Promise<void>
  /**
   * Like `peer.export()`, with the files of the entries and of their history. It downloads those
   * that this device lacks. If the page cannot decrypt a history, it takes all files of the relay.
   *
   * @throws StoreError `ERR_BACKUP_INCOMPLETE` if a file cannot be had, unless it `isGone` or `allowIncomplete` is set
   * @example const { backup } = await groups.files.of(peer).export()
   */
  export(options?: ExportOptions): Promise<GroupBackup>
  /**
   * Like `peer.import`, for the backup of `export` or of `peer.export()`. Its files are uploaded if
   * the relay lacks them.
   *
   * @throws StoreError what `peer.import` throws, and `ERR_VALUE_MALFORMED` for a damaged file
   * @example await groups.files.of(peer).import(await (await fetch('/flat.backup')).blob(), { stale: 'merge' })
   */
  import(backup: Blob, options?: ImportOptions): Promise<ImportResult>
}

/** The calls that the option `files` adds, as `groups.files`. */
export interface GroupFilesCalls {
  /**
   * The files of the group whose peer this is. A peer always gets the same object.
   *
   * @example const album = groups.files.of(await groups.open(group.id))
   */
  of(peer: Peer): GroupFiles
}
