/** The public types of `dynamesh/groups/files`. */
import type { FileReference } from '../../files/reference.ts'
import type { Files } from '../../files/types.ts'
import type { ImportOptions, ImportResult } from '../../store/api/device.ts'
import type { Peer } from '../../store/api/peer.ts'

/** The options of `groupFiles`. */
export interface GroupFilesOptions {
  /**
   * Gives the references in a group's entries. It may give `null` and `undefined` for entries that
   * have no file. The relay deletes a file 30 days after its reference has gone from all entries.
   * The references in the `conflicts` of the entries that it reads count by themselves.
   * Read by `entries`, `get`, `range` or `neededFilesOf`, and not from a live value or a copy in
   * memory. A device cannot search an `encrypted` value or a Yjs document for references, so in a
   * group with those it goes by which collections this function has read. A read that the page
   * makes meanwhile counts too, which can leave a file in doubt.
   */
  readonly needed: (peer: Peer) => Promise<Iterable<FileReference | null | undefined>>
  /** The largest file that `add` takes and `get` downloads. @default 32 MB */
  readonly fileBytesMax?: number | undefined
  /**
   * Bounds a group's cached files. On a full device, the cached files of all groups give way to an
   * edit or a new file. Unsent and kept files stay, and do not count.
   * @default 256 MiB
   */
  readonly cacheBytesMax?: number | undefined
}

/** What `files.export()` gives. */
export interface GroupBackup {
  /** The group's entries and files. It is not encrypted. */
  readonly backup: Blob
  /** The files that it lacks, because neither this device nor a reachable relay has them. */
  readonly missing: readonly FileReference[]
}

/** Something that still depends on a relay. */
export interface MissingPart {
  /**
   * `'entries'`: no other relay has them yet, or the old relay is still in `relays` and cannot be
   * read. `'files'`: some are only at the old relay, or a relay cannot be asked. `'keyring'`: no
   * other relay has the keyring of this device's user. `'members'`: after `moveToRelays`, some have
   * yet to fetch the new link from the old relay. `'invitations'`: open invitations name the old
   * relay, so withdraw them and invite again.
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
   * Put the reference into an entry.
   *
   * @throws StoreError `ERR_READ_ONLY` for a viewer, `ERR_VALUE_TOO_LARGE`, and `ERR_QUOTA` if the
   * device's disk is full
   * @example const receipt = await groups.files.of(peer).add(new Blob(['…'], { type: 'image/jpeg' }))
   */
  add(blob: Blob): Promise<FileReference>
  /**
   * Carries what it can to the group's other relays, and then says whether the group can do without
   * `relay`. What cannot be checked counts as missing.
   *
   * It cannot see viewers, so ask them yourself. Nor can it see other people's keyrings: each
   * follows at its person's next visit, and until then her saved device link needs the old relay.
   * If carrying files fails, `groups.sync()` reports that, and tries again.
   *
   * @throws StoreError `ERR_READ_ONLY` for a viewer, and `ERR_OPTIONS` for a relay that is not the group's, as after it has left the option `relays`
   * @example const { isSafe, missing } = await groups.files.of(peer).checkSwitchOff('http://localhost:4310')
   */
  checkSwitchOff(relay: string): Promise<SwitchOffCheck>
  /**
   * Releases each file that `needed` omits and no plain value refers to, also if this device has never
   * seen its reference. Call it only on an owner's wish, in the app's newest version.
   *
   * @throws StoreError `ERR_READ_ONLY` for a viewer, and `ERR_NETWORK` unless the device is up to date
   * @example await groups.files.of(peer).freeUnneeded()
   */
  freeUnneeded(): Promise<void>
  /**
   * Like `peer.export()`, with all needed files. It downloads those that this device lacks.
   *
   * @example const { backup, missing } = await groups.files.of(peer).export()
   */
  export(): Promise<GroupBackup>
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
