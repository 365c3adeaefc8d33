/**
 * The *trash*, which delays the end of a file. Ben deletes a task with a photo while Ada ticks that
 * task offline. Her edit brings the task back, so the photo must still be there. The same holds if
 * his page deletes the photo itself, and the server refuses his delete of the task.
 *
 * So a page's delete of a file only stores a *mark*, as does a write that drops the file from its
 * entry (`file-marks.ts`). A sweep deletes the file 30 days after its last mark, unless an entry or a
 * conflict refers to it then. A dropped file also stays while a history shows it. A file without a mark is never deleted here.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import type { Context, KeyPart } from '../../store/api/keys.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { RangeResult } from '../../store/api/requests.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { groupedBy } from '../../store/support/grouped-by.ts'
import { pause } from '../../store/support/pause.ts'
import { isSameData } from '../../store/support/same-data.ts'
import { textOf, utf8 } from '../../store/support/text.ts'
import type { FilesHandler } from '../files/server/handler.ts'
import type { FilesHandlerOptions } from '../files/server/options.ts'
import type { Trash } from '../files/server/usage.ts'
import { historyOfName } from '../keys/history-names.ts'
import { reservedKeys } from '../keys/reserved-keys.ts'
import type { NamesUnder } from '../members/erasing.ts'
import type { CheckedModel } from '../model/checked-model.ts'
import { ownerOfFile, ownerOfList, type Owner } from '../model/file-owners.ts'
import { hashOf } from '../model/ids.ts'
import { abortOnStop } from '../runtime/stopping.ts'
import { markIdOf, type Mark } from './file-marks.ts'
import { forEachIn } from './list-items.ts'

/** A mark as it was read. Its context spares a later mark under the same id. */
type ListedMark = Mark & { readonly item: Uint8Array; readonly context: Context }

interface Terms {
  /** A file with a later mark than this stays. */
  readonly cutoffMs: number
  /** It is false in a user's erasure, which takes her files whatever a history shows. */
  readonly sparesHistories: boolean
}

interface FileTrashDependencies {
  readonly peer: Peer
  readonly namesUnder: NamesUnder
  readonly collections: CheckedModel['collections']
  readonly files: Pick<FilesHandler, 'delete'>
  readonly mayDelete?: FilesHandlerOptions['mayDelete']
}

const marksList = reservedKeys.fileTrash
const graceMs = 30 * 86_400_000
/** The first sweep leaves the other servers time to start. */
const firstSweepMs = 300_000
const sweepEveryMs = 6 * 3_600_000
/** No more marks of one user are read for her quota. Her further files count as if undeleted. */
const marksOfUserMax = 65_536
/**
 * The search for dropped files reads all lists. So their marks fall due together, at the end of a
 * week, and one search serves up to this many.
 */
const weekMs = 7 * 86_400_000
const marksOfSearchMax = 65_536

function isDue({ deletedAt, droppedBy }: Mark, nowMs: number): boolean {
  const endMs = deletedAt + graceMs
  return (droppedBy === undefined ? endMs : Math.ceil(endMs / weekMs) * weekMs) <= nowMs
}

const keyOf = (owner: Owner | undefined): string => JSON.stringify([owner?.audience, owner?.scope])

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

  add(path: string): Promise<void> {
    return this.#mark(markIdOf(path), { path })
  }

  /** As for a write that a server sees, only an entry of the file's own team or user drops it. */
  async addDropped(path: string, list: string): Promise<boolean> {
    const { collections, mayDelete } = this.#dependencies
    const owner = ownerOfList(collections, list)
    if (mayDelete === 'nobody' || owner === undefined) return false
    if (!isSameData(owner, ownerOfFile(collections, path))) return false
    await this.#mark(`${markIdOf(path)}-device`, { path, droppedBy: 'edit' })
    return true
  }

  async #mark(id: string, fields: Omit<Mark, 'deletedAt'>): Promise<void> {
    const mark: Mark = { ...fields, deletedAt: Math.ceil(realEnvironment.wallMs()) }
    await this.#dependencies.peer.update([marksList, id], () => JSON.stringify(mark))
  }

  async pathsOf(user: string): Promise<readonly string[]> {
    const paths: string[] = []
    const keepsDropped = this.#dependencies.mayDelete === 'nobody'
    for await (const marks of this.#pages(hashOf(user))) {
      for (const { path, droppedBy } of marks)
        if (droppedBy === undefined || (droppedBy === 'edit' && !keepsDropped)) paths.push(path)
      if (paths.length >= marksOfUserMax) break
    }
    return paths
  }

  empty(user: string): Promise<void> {
    return this.#settleAll(hashOf(user), () => true, {
      cutoffMs: realEnvironment.wallMs(),
      sparesHistories: false
    })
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
  sweep(nowMs: number): Promise<void> {
    return this.#settleAll(undefined, mark => isDue(mark, nowMs), {
      cutoffMs: nowMs - graceMs,
      sparesHistories: true
    })
  }

  /** The marks whose ids begin with `prefix`, which stands for a user or a file, or all marks. */
  async *#pages(prefix?: string): AsyncGenerator<readonly ListedMark[]> {
    // An id goes on with `-`, and `.` is the character after that.
    const to = prefix && `${prefix}.`
    let from: KeyPart | undefined = prefix
    do {
      const { peer } = this.#dependencies
      const page: RangeResult = await peer.range(marksList, { from, to })
      yield page.entries.flatMap(({ texts, item, context }) => {
        // Two servers may have marked one file at the same time. The later delete counts.
        const marks = texts.flatMap(text => (text === undefined ? [] : [JSON.parse(text) as Mark]))
        const latest = marks.toSorted((a, b) => a.deletedAt - b.deletedAt).at(-1)
        return latest === undefined ? [] : [{ ...latest, item, context }]
      })
      from = page.next
    } while (from !== undefined)
  }

  async #settleAll(
    prefix: string | undefined,
    isWanted: (mark: Mark) => boolean,
    terms: Terms
  ): Promise<void> {
    const { collections } = this.#dependencies
    const wanted: ListedMark[] = []
    for await (const marks of this.#pages(prefix)) {
      // If this model lacks a file's collection, its marks wait for a server whose model has it.
      wanted.push(...marks.filter(mark => isWanted(mark) && ownerOfFile(collections, mark.path)))
      if (wanted.length >= marksOfSearchMax) await this.#settle(wanted.splice(0), terms)
    }
    await this.#settle(wanted, terms)
  }

  /** Deletes the marked files that are unused, and forgets the marks of the others. */
  async #settle(marks: readonly ListedMark[], { cutoffMs, sparesHistories }: Terms): Promise<void> {
    const { collections, mayDelete } = this.#dependencies
    const ofFiles = groupedBy(marks, ({ path }) => path)
    const deleted = new Set(marks.flatMap(({ path, droppedBy }) => (droppedBy ? [] : [path])))
    const dropped = [...ofFiles.keys()].filter(path => !deleted.has(path))
    const conclude = async (paths: readonly string[], unused: ReadonlySet<string>) => {
      for (const path of paths) {
        const settled = ofFiles.get(path) ?? []
        await (unused.has(path) ? this.#delete(path, settled, cutoffMs) : this.#forget(settled))
      }
    }
    const ownerOf = (path: string) => ownerOfFile(collections, path)
    for (const paths of groupedBy(deleted, path => keyOf(ownerOf(path))).values())
      await conclude(paths, await this.#unusedAmong(paths, ownerOf(paths[0] ?? '')))
    const unused = await this.#unusedAmong(mayDelete === 'nobody' ? [] : dropped)
    const shown = await this.#shownInHistories(sparesHistories ? unused : new Set())
    for (const path of shown) await this.#renew(ofFiles.get(path) ?? [])
    await conclude(
      dropped.filter(path => !shown.has(path)),
      unused
    )
  }

  /** The paths that a history record has. Its reader may open the file, or restore that version. */
  async #shownInHistories(paths: ReadonlySet<string>): Promise<ReadonlySet<string>> {
    const unseen = new Set(paths)
    for (const { name } of this.#dependencies.collections.values())
      await this.#strikeOut(unseen, historyOfName(name))
    return new Set([...paths].filter(path => !unseen.has(path)))
  }

  /** Makes the marks fall due again after the period of grace. */
  async #renew(marks: readonly ListedMark[]): Promise<void> {
    const deletedAt = Math.ceil(realEnvironment.wallMs())
    for (const { item, context, ...mark } of marks)
      await this.#dependencies.peer.put(
        [marksList, item],
        context,
        JSON.stringify({ ...mark, deletedAt })
      )
  }

  /**
   * Deletes an unused file, unless it has got a further mark after `cutoffMs`. The marks are read
   * after the search, which misses an entry that has meanwhile moved to a list that it had passed.
   */
  async #delete(path: string, settled: readonly ListedMark[], cutoffMs: number): Promise<void> {
    const marks: ListedMark[] = []
    for await (const page of this.#pages(markIdOf(path))) marks.push(...page)
    const lastMs = settled.reduce((last, { deletedAt }) => Math.max(last, deletedAt), cutoffMs)
    // The later mark stands for the earlier drops, which would otherwise start a search in each sweep.
    if (marks.some(({ deletedAt }) => deletedAt > lastMs))
      return this.#forget(settled.filter(({ droppedBy }) => droppedBy !== undefined))
    await this.#dependencies.files.delete({ path })
    await this.#forget(marks)
  }

  async #forget(marks: readonly ListedMark[]): Promise<void> {
    const { peer } = this.#dependencies
    for (const { item, context } of marks) await peer.delete([marksList, item], context)
  }

  /**
   * The paths that no entry has. The search is in the stored bytes, which have the conflicts too,
   * and the fields that this model does not know.
   *
   * For files that a page has deleted, only the lists of their `owner` count. Nobody has asked for
   * the delete of a dropped file, so all lists count then. Such a file also stays if an encrypted
   * entry could refer to it: one of its owner, or any for a public file.
   */
  async #unusedAmong(paths: readonly string[], owner?: Owner): Promise<ReadonlySet<string>> {
    const { collections } = this.#dependencies
    const unused = new Set(paths)
    const unreadable = new Set<string>()
    for (const { name, audience, encrypted } of collections.values()) {
      if (owner !== undefined && audience !== owner.audience) continue
      const filled = await this.#strikeOut(unused, owner?.scope ? `${name}:${owner.scope}` : name)
      for (const list of encrypted && owner === undefined ? filled : [])
        unreadable.add(keyOf(ownerOfList(collections, list)))
    }
    const mayBeHidden = (path: string): boolean => {
      const ofFile = ownerOfFile(collections, path)
      return ofFile?.audience === 'public' ? unreadable.size > 0 : unreadable.has(keyOf(ofFile))
    }
    return new Set([...unused].filter(path => !mayBeHidden(path)))
  }

  /**
   * Removes from `paths` what the lists below `name` have. Resolves to those lists that have an entry.
   */
  async #strikeOut(paths: Set<string>, name: string): Promise<ReadonlySet<string>> {
    const { peer, namesUnder } = this.#dependencies
    const byId = groupedBy(paths, path => path.slice(path.lastIndexOf('/')))
    const filled = new Set<string>()
    if (paths.size === 0) return filled
    for await (const list of namesUnder(peer, 'lists', utf8(name), this.#lifetime.signal))
      await forEachIn(peer, list, {}, async ({ values }) => {
        filled.add(textOf(list) ?? name)
        for (const stored of values.map(each => toMapKey(each)))
          for (const [id] of stored.matchAll(/\/[\da-f]{32}/g))
            for (const path of byId.get(id) ?? []) if (stored.includes(path)) paths.delete(path)
      })
    return filled
  }
}
