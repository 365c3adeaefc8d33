/**
 * The releases whose stored data the project opens. Each has a folder of files in
 * `test/package/releases/`, and those files never change.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import type { TicketRole } from '../../../src/entry/public.ts'
import { projectFolder } from '../project.ts'
import { whoseTurn } from '../sample.ts'
import type { StoredCollection, StoredData, StoredEntry, StoredValue } from './stored-data.ts'

export const releasesFolder: string = join(projectFolder, 'test', 'package', 'releases')

export interface ClusterOptions {
  readonly cluster: string
  readonly secret?: string
}

export interface StoredFolder {
  readonly peerId: string
  readonly keys: number
  readonly hints: number
  /** True for the peer that was away when the `hinted` keys were written. */
  readonly lacksHinted?: boolean
}

/** What a reader of a list's feed has saved: its cursor, and its copy of the items. */
export interface FollowedList {
  readonly cursor: string
  readonly copy: Readonly<Record<string, string>>
}

/** The file `expected.json`: what the release stored in its other files. */
export interface Expected {
  readonly options: ClusterOptions
  readonly folders: Readonly<Record<string, StoredFolder>>
  readonly data: StoredData
  readonly hinted?: readonly StoredEntry[]
  /** A context of `key` that has seen every value but those that are `unseen`. */
  readonly context: {
    readonly key: string
    readonly token: string
    readonly unseen: readonly StoredValue[]
  }
  /** A list that has changed since its reader saved. `items` is what the list has now. */
  readonly feed?: {
    readonly list: string
    readonly saved: FollowedList
    readonly items: FollowedList['copy']
  }
  /** The one counter of this collection has counted each of these requests. */
  readonly jobs?: { readonly counters: StoredCollection; readonly requestIds: readonly string[] }
  readonly backup?: { readonly copies: number; readonly skipped: number }
  readonly ticket?: {
    readonly cluster: string
    readonly key: string
    readonly authority: string
    readonly ticket: string
    readonly role: TicketRole
    readonly peerId: string
    readonly revoked: string
    readonly data: StoredData
  }
  readonly device: {
    readonly options: ClusterOptions & {
      readonly storage: string
      readonly listen: readonly string[]
    }
    readonly peerId: string
    readonly data: StoredData
    /** What the device wrote without a network, and has not delivered yet. */
    readonly offline?: StoredData
  }
}

export class Release {
  readonly name: string
  readonly folder: string
  readonly commit: string
  readonly committedAt: string
  readonly expected: Expected

  constructor(name: string) {
    this.name = name
    this.folder = join(releasesFolder, name)
    const { commit, committedAt } = this.json<{
      readonly commit: string
      readonly committedAt: string
    }>('release.json')
    this.commit = commit
    this.committedAt = committedAt
    this.expected = this.json('expected.json')
  }

  /** Everything that the cluster of the folders holds. */
  get data(): StoredData {
    const { data, hinted = [] } = this.expected
    return { ...data, keys: [...data.keys, ...hinted] }
  }

  /** An earlier release lacks the files for what it could not do yet. */
  has(file: string): boolean {
    return existsSync(join(this.folder, file))
  }

  bytes(file: string): Buffer {
    const bytes = readFileSync(join(this.folder, file))
    return file.endsWith('.gz') ? gunzipSync(bytes) : bytes
  }

  json<Content>(file: string): Content {
    return JSON.parse(this.bytes(file).toString()) as Content
  }

  /** Unpacks an archive into a new folder inside `parent`, and answers that folder. */
  unpack(archive: string, parent: string): string {
    const copy = mkdtempSync(join(parent, `${this.name}-`))
    execFileSync('tar', ['--no-same-owner', '-xzf', join(this.folder, archive), '-C', copy])
    return copy
  }
}

/** The oldest comes first. The folder of a release is named after its commit. */
export const releases: readonly Release[] = readdirSync(releasesFolder, { withFileTypes: true })
  .filter(entry => entry.isDirectory() && /^[\da-f]{7,}$/.test(entry.name))
  .map(({ name }) => new Release(name))
  .toSorted((a, b) => Date.parse(a.committedAt) - Date.parse(b.committedAt))

/** The releases that a storage can be rolled back to: 0.10.0 and the later ones. */
export const rollbackReleases: readonly Release[] = releases.slice(
  releases.findIndex(({ name }) => name === '827ddbd')
)

/** The releases that the slow tests try: the first, the last, and the middle ones in turn. */
export const triedReleases: readonly Release[] = [
  ...releases.slice(0, 1),
  ...whoseTurn(releases.slice(1, -1)),
  ...releases.slice(-1)
]

export function newestRelease(): Release {
  const newest = releases.at(-1)
  if (newest === undefined) throw new Error(`${releasesFolder} holds no release`)
  return newest
}
