/**
 * The *trash*, which delays a page's delete of a file. Ben deletes a task and its photo while Ada
 * ticks that task offline. Her edit brings the task back, so the photo must still be there. The
 * same holds if the server refuses Ben's delete of the task.
 *
 * So a page's delete only stores a *mark*. A sweep deletes the file 30 days later, unless an entry
 * or a conflict refers to it then. A file without a mark is never deleted here.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { groupOf, userOf } from '../../files/reference.ts'
import type { Context, KeyPart } from '../../store/api/keys.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { RangeResult } from '../../store/api/requests.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { pause } from '../../store/support/pause.ts'
import { utf8 } from '../../store/support/text.ts'
import type { FilesHandler } from '../files/server/handler.ts'
import type { Trash } from '../files/server/usage.ts'
import { reservedKeys } from '../keys/reserved-keys.ts'
import type { NamesUnder } from '../members/erasing.ts'
import type { CheckedModel } from '../model/checked-model.ts'
import { ownerOfFile, type Owner } from '../model/file-owners.ts'
import { hashOf } from '../model/ids.ts'
import { abortOnStop } from '../runtime/stopping.ts'
import { forEachIn } from './list-items.ts'

interface Mark {
  readonly path: string
  readonly deletedAt: number
}

/** A mark as it was read. Its context spares a later mark of the same file. */
type ListedMark = Mark & { readonly context: Context }

interface FileTrashDependencies {
  readonly peer: Peer
  readonly namesUnder: NamesUnder
  readonly collections: CheckedModel['collections']
  readonly files: Pick<FilesHandler, 'delete'>
}

const marksList = reservedKeys.fileTrash
const graceMs = 30 * 86_400_000
/** The first sweep leaves the other servers time to start. */
const firstSweepMs = 300_000
const sweepEveryMs = 6 * 3_600_000
/** No more marks of one user are read for her quota. Her further files count as if undeleted. */
const marksOfUserMax = 65_536

/** A path can be longer than a key, so an id has its hash. One user's marks sort together. */
const idOf = (path: string): string => `${hashOf(userOf(path))}-${hashOf(path)}`

export class FileTrash implements Trash {
  readonly #dependencies: FileTrashDependencies
  readonly #lifetime: AbortController

  constructor(dependencies: FileTrashDependencies) {
    this.#dependencies = dependencies
    this.#lifetime = abortOnStop(dependencies.peer)
  }

  /** Outside the model's collections, nothing says which entries could refer to a file. */
  takes(path: string): boolean {
    return ownerOfFile(this.#dependencies.collections, path) !== undefined
  }

  async add(path: string): Promise<void> {
    const mark: Mark = { path, deletedAt: Math.ceil(realEnvironment.wallMs()) }
    await this.#dependencies.peer.update([marksList, idOf(path)], () => JSON.stringify(mark))
  }

  async pathsOf(user: string): Promise<readonly string[]> {
    const paths: string[] = []
    for await (const marks of this.#pages(user)) {
      paths.push(...marks.map(({ path }) => path))
      if (paths.length >= marksOfUserMax) break
    }
    return paths
  }

  async empty(user: string): Promise<void> {
    for await (const marks of this.#pages(user)) await this.#settle(marks)
  }

  /** Sweeps from time to time, until `stop`. It never rejects if `onError` does not throw. */
  async keepSweeping(onError: (error: unknown) => void): Promise<void> {
    const { signal } = this.#lifetime
    await pause(realEnvironment, firstSweepMs, signal)
    while (!signal.aborted) {
      await this.sweep(realEnvironment.wallMs()).catch((error: unknown) => {
        if (!signal.aborted) onError(error)
      })
      await pause(realEnvironment, sweepEveryMs, signal)
    }
  }

  stop(): void {
    this.#lifetime.abort()
  }

  /** Settles the marks that are due. It rejects if a list cannot be read, and its files stay. */
  async sweep(nowMs: number): Promise<void> {
    for await (const marks of this.#pages())
      await this.#settle(marks.filter(({ deletedAt }) => deletedAt + graceMs <= nowMs))
  }

  /** The marks of one user's files, or all marks. */
  async *#pages(user?: string): AsyncGenerator<readonly ListedMark[]> {
    // `.` is the character after `-`.
    const to = user && `${hashOf(user)}.`
    let from: KeyPart | undefined = user && `${hashOf(user)}-`
    do {
      const page: RangeResult = await this.#dependencies.peer.range(marksList, { from, to })
      yield page.entries.flatMap(({ texts, context }) => {
        // Two servers may have marked one file at the same time. The later delete counts.
        const marks = texts.flatMap(text => (text === undefined ? [] : [JSON.parse(text) as Mark]))
        const latest = marks.toSorted((a, b) => a.deletedAt - b.deletedAt).at(-1)
        return latest === undefined ? [] : [{ ...latest, context }]
      })
      from = page.next
    } while (from !== undefined)
  }

  /** Deletes the marked files that are unused, and then all the marks. */
  async #settle(marks: readonly ListedMark[]): Promise<void> {
    const { peer, collections, files } = this.#dependencies
    for (const group of new Set(marks.map(({ path }) => groupOf(path)))) {
      const ofGroup = marks.filter(({ path }) => groupOf(path) === group)
      const paths = ofGroup.map(({ path }) => path)
      const owner = ownerOfFile(collections, paths[0] ?? '')
      // This model lacks the collection, so the marks wait for a server whose model has it.
      if (owner === undefined) continue
      for (const path of await this.#unusedAmong(paths, owner)) await files.delete({ path })
      for (const { path, context } of ofGroup) await peer.delete([marksList, idOf(path)], context)
    }
  }

  /**
   * The paths that no entry of `owner` has. The search is in the stored bytes, which have the
   * conflicts too, and the fields that this model does not know.
   */
  async #unusedAmong(paths: readonly string[], owner: Owner): Promise<ReadonlySet<string>> {
    const { peer, namesUnder, collections } = this.#dependencies
    const unused = new Set(paths)
    for (const { name, audience } of collections.values()) {
      if (audience !== owner.audience) continue
      const prefix = utf8(owner.scope === '' ? name : `${name}:${owner.scope}`)
      for await (const list of namesUnder(peer, 'lists', prefix, this.#lifetime.signal))
        await forEachIn(peer, list, {}, async ({ values }) => {
          for (const stored of values.map(each => toMapKey(each)))
            for (const path of unused) if (stored.includes(path)) unused.delete(path)
        })
    }
    return unused
  }
}
