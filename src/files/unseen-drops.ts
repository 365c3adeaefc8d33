/**
 * Reports the files that an entry has *dropped* without a server seeing it. Offline, Ada attaches a
 * scan and replaces it by another. The outbox merges her writes, so only her device knows that an
 * entry has had the first scan. The same holds for a refused write that she discards.
 *
 * So when a write gives an entry one of the user's files, the device stores a *note*, which is a row
 * named `PATH@note`. It settles the note once those writes have left the outbox. If the entry has the
 * file then, a server has seen that, and will notice a drop by itself. Otherwise the device tells the
 * catalog, whose trash decides. A note counts as sent, so it holds up no sign-out, and is no problem
 * for the user. If it is lost, its file stays.
 */
import { jitteredBackoffMs } from '../dynamo/core/backoff.ts'
import { fromMapKey, toMapKey } from '../dynamo/core/bytes/bytes.ts'
import { partsOf } from '../dynamo/core/ring/two-part-key.ts'
import type { Peer } from '../store/api/peer.ts'
import type { UnsentWrite } from '../store/api/sync.ts'
import { onOwnValues, type OwnValue } from '../store/peer/own-values.ts'
import { realEnvironment } from '../store/support/environment.ts'
import { Mutex } from '../store/support/mutex.ts'
import { pause } from '../store/support/pause.ts'
import { textOf } from '../store/support/text.ts'
import { diskError, type Row } from './device.ts'
import { pathsInBytes } from './reference.ts'
import type { Catalog } from './remote.ts'
import type { RowCache } from './row-cache.ts'

export interface UnseenDropsDependencies {
  readonly rows: RowCache
  readonly catalog: Catalog
  readonly peer: Peer
  readonly closed: AbortSignal
}

const suffix = '@note'
const notesMax = 10_000
const keysOfNoteMax = 8
/** No event tells that one write has left the outbox, so a waiting note is looked at now and then. */
const backoff = { firstMs: 400, longestMs: 60_000 } as const

const isNote = (row: Row): boolean => row.kind === 'note'
const listOf = (key: Uint8Array): string | undefined => {
  const [list] = partsOf(key) ?? []
  return list && textOf(list)
}
const valuesOf = ({ keys, values }: UnsentWrite): OwnValue[] =>
  keys.flatMap((key, at) => (values[at] ? [{ key, value: values[at], siblings: [] }] : []))

export class UnseenDrops {
  readonly #dependencies: UnseenDropsDependencies
  readonly #noting = new Mutex()
  readonly #settling = new Mutex()
  #woken = new AbortController()

  constructor(dependencies: UnseenDropsDependencies) {
    this.#dependencies = dependencies
    const { peer, closed } = dependencies
    onOwnValues(peer, value => this.#note(value))
    closed.addEventListener('abort', () => this.wake())
    void this.#run()
  }

  wake(): void {
    this.#woken.abort()
  }

  /** Resolves when the notes of the writes so far are stored. */
  stored(): Promise<unknown> {
    return this.#noting.settled()
  }

  /** Settles the notes that need not wait. It never rejects, and a failure leaves its note. */
  settle(): Promise<void> {
    return this.#settling.run(() => this.#settleAll()).catch(() => {})
  }

  async #run(): Promise<void> {
    const { rows, peer, closed } = this.#dependencies
    // A page may have ended after it had stored a write, and before it had stored the note.
    for (const write of await this.#unsentWrites().catch(() => []))
      for (const value of valuesOf(write)) this.#note(value)
    for (let rounds = 1; !closed.aborted; rounds++) {
      const { signal } = (this.#woken = new AbortController())
      await this.settle()
      if (rows.all().some(isNote) && peer.stopped().snapshot() === undefined) {
        const unsubscribe = this.#wakeAtNextSyncState()
        await pause(realEnvironment, jitteredBackoffMs(realEnvironment, rounds, backoff), signal)
        unsubscribe()
      } else if (!signal.aborted)
        await new Promise(resolve => signal.addEventListener('abort', resolve))
      if (signal.aborted) rounds = 0
    }
  }

  #wakeAtNextSyncState(): () => void {
    const sync = this.#dependencies.peer.sync()
    const before = sync.snapshot()
    return sync.subscribe(state => void (state === before || this.wake()))
  }

  async #unsentWrites(): Promise<readonly UnsentWrite[]> {
    return this.#dependencies.peer.outbox()
  }

  #note({ key, value, siblings }: OwnValue): void {
    const { catalog, closed } = this.#dependencies
    // The framework's own lists hold no entries. An action that takes a file may store it anywhere.
    if (closed.aborted || listOf(key)?.startsWith('@') !== false) return
    const paths = pathsInBytes(value).filter(path => catalog.isOwn(path))
    if (paths.length === 0) return
    // A file that the entry had before is known to a server, or has its note.
    const had = new Set(siblings.flatMap(each => (each.value ? pathsInBytes(each.value) : [])))
    for (const path of new Set(paths))
      if (!had.has(path)) this.#noting.run(() => this.#store(path, toMapKey(key))).catch(() => {})
  }

  async #store(file: string, key: string): Promise<void> {
    const { rows } = this.#dependencies
    const path = file + suffix
    if (rows.all().filter(isNote).length >= notesMax) return
    const note = { path, bytes: 0, hash: '', usedAt: Date.now(), isSent: true, isKept: false }
    // The change comes first, since another tab may be settling an earlier note. The later `usedAt`
    // keeps it from removing this one.
    if (rows.get(path) !== undefined)
      await rows.change(path, ({ namedBy = [], ...row }) => ({
        ...row,
        usedAt: row.usedAt + 1,
        namedBy: [...new Set([...namedBy, key])].slice(-keysOfNoteMax)
      }))
    await rows.add({ ...note, kind: 'note', namedBy: [key] }, new Blob([]))
  }

  async #settleAll(): Promise<void> {
    const { rows } = this.#dependencies
    await this.stored()
    const notes = (await rows.current()).filter(isNote)
    if (notes.length === 0) return
    const unsent = await this.#unsentWrites()
    const keys = new Set(unsent.flatMap(write => write.keys.map(key => toMapKey(key))))
    const named = new Set(unsent.flatMap(valuesOf).flatMap(({ value }) => pathsInBytes(value)))
    for (const { path, usedAt, namedBy = [] } of notes) {
      const file = path.slice(0, -suffix.length)
      // A refused write may be retried after months, and needs its file then.
      if (named.has(file) || namedBy.some(key => keys.has(key))) continue
      // The trash frees the space only of a file that has arrived.
      if (rows.get(file)?.isSent === false) continue
      try {
        await this.#reportIfDropped(file, namedBy.map(fromMapKey))
        await rows.change(path, row => (row.usedAt === usedAt ? undefined : row))
      } catch (error) {
        if (diskError(error).code !== 'ERR_FORBIDDEN') throw error
      }
    }
  }

  async #reportIfDropped(file: string, keys: readonly Uint8Array[]): Promise<void> {
    const { catalog, closed } = this.#dependencies
    for (const key of keys) if (await this.#isShownIn(key, file)) return
    for (const list of new Set(keys.flatMap(key => listOf(key) ?? [])))
      await catalog.reportDrop(file, list, closed)
  }

  /** If the user may not read the entry, it is left to the search of the trash to find the file. */
  async #isShownIn(key: Uint8Array, file: string): Promise<boolean> {
    const { peer, closed } = this.#dependencies
    try {
      const { values } = await peer.get(key, { signal: closed })
      return values.some(value => pathsInBytes(value).includes(file))
    } catch (error) {
      if (diskError(error).code !== 'ERR_FORBIDDEN') throw error
      return false
    }
  }
}
