/** One run of a user's app, until its restart. It turns a program's steps into public calls. */
import { Doc, type Text } from 'yjs'
import { prng } from '../../../src/dynamo/core/prng.ts'
import type { Clock } from '../../../src/dynamo/ports/clock.ts'
import type { Peer } from '../../../src/entry/public.ts'
import type { SyncedDoc } from '../../../src/entry/yjs.ts'
import { collected } from '../../setup/collected.ts'
import type { Build } from './build.ts'
import type { Call, CallOf, Kind } from './program.ts'

/** A step, and the time in which the cluster settles after it. */
export const stepMs = 15_000
export const dayMs = 86_400_000
/** A value expires between two steps, so that no call races with its expiry. */
const lifeMs = 1.75 * stepMs

export type PageClock = Pick<Clock, 'wallMs' | 'schedule'>

interface Editor {
  readonly text: Text
  readonly synced: SyncedDoc
}

export class Page {
  readonly #build: Build
  readonly #peer: Peer
  readonly #clock: PageClock
  readonly #editors = new Map<string, Editor>()

  constructor(build: Build, peer: Peer, clock: PageClock) {
    this.#build = build
    this.#peer = peer
    this.#clock = clock
  }

  /** `word` differs for each step, so that a value tells which steps have made it. */
  async call(step: Call, word: string): Promise<void> {
    if (step.kind === 'key') await this.#keyCalls(step.id, word)[step.call]()
    else if (step.kind === 'task') await this.#taskCalls(step.id, word)[step.call]()
    else await this.#noteCalls(step.id, word)[step.call]()
  }

  async read(kind: Kind, id: string): Promise<unknown> {
    if (kind === 'key') return (await this.#peer.get(id, { r: 1 })).texts.toSorted()
    if (kind === 'task')
      return Promise.all(this.#lists.map(async list => (await list.get(id, { r: 1 })).value))
    const { text, synced } = await this.#open(id, 'reader')
    await synced.stop()
    return text.toJSON()
  }

  /** What `keys()` and a backup have of a key. */
  async holdings(id: string): Promise<unknown> {
    const keys = await collected(this.#peer.keys())
    const backup = Buffer.concat(await collected(this.#peer.export()))
    return {
      isListed: keys.some(({ text, deleted }) => text === id && !deleted),
      isInBackup: backup.includes(`value of ${id}`)
    }
  }

  #keyCalls(id: string, word: string): Record<CallOf<'key'>, () => Promise<unknown>> {
    const peer = this.#peer
    const value = `value of ${id} ${word}`
    const context = async () => (await peer.get(id, { r: 1 })).context
    const expiresAt = this.#clock.wallMs() + lifeMs
    return {
      put: async () => peer.put(id, await context(), value),
      'put blindly': () => peer.put(id, null, value, { w: 1 }),
      'put with w 2': async () => peer.put(id, await context(), value, { w: 2 }),
      append: () =>
        peer.update(id, (_, siblings) =>
          [...siblings.flatMap(({ text }) => text ?? []).toSorted(), value].join()
        ),
      delete: async () => peer.delete(id, await context()),
      expire: async () => peer.put(id, await context(), value, { expiresAt }),
      'expire in a week': async () =>
        peer.put(id, await context(), value, { expiresAt: expiresAt + 7 * dayMs })
    }
  }

  get #lists() {
    const { counter, flag, record, set, text } = this.#build
    const of = record({ title: text(), done: flag(), amount: counter(), tags: set() })
    const tasks = this.#peer.collection('tasks', { of })
    return [tasks.in('today'), tasks.in('later')] as const
  }

  #taskCalls(id: string, word: string): Record<CallOf<'task'>, () => Promise<unknown>> {
    const [today, later] = this.#lists
    const fresh = { title: 'Milk', done: false, amount: 1, tags: [] }
    return {
      put: () => today.put(id, fresh, { expiresAt: Infinity }),
      tick: () => today.update(id, old => old && { ...old, title: word, done: !old.done }),
      count: () => today.update(id, old => old && { ...old, amount: old.amount + 1 }),
      tag: () => today.update(id, old => old && { ...old, tags: [...old.tags.slice(-1), word] }),
      delete: () => today.delete(id),
      undo: async () => {
        const { value = fresh } = await today.get(id)
        await today.delete(id)
        await today.put(id, value)
      },
      reset: () =>
        this.#peer.batch(batch => {
          batch.delete(today, id)
          batch.put(today, id, fresh)
        }),
      move: async () => {
        const [from, to] = (await today.get(id)).value ? [today, later] : [later, today]
        await this.#build.moveEntry(from, id, { to })
      },
      expire: () => today.put(id, fresh, { expiresAt: this.#clock.wallMs() + lifeMs })
    }
  }

  #noteCalls(id: string, word: string): Record<CallOf<'note'>, () => Promise<unknown>> {
    const open = this.#editors.get(id)
    return {
      type: async () => {
        const editor = open ?? (await this.#open(id, word))
        this.#editors.set(id, editor)
        editor.text.insert(editor.text.length, `${word} `)
        await editor.synced.saved()
      },
      close: async () => {
        this.#editors.delete(id)
        await open?.synced.stop()
      },
      delete: () => this.#build.deleteDoc(this.#peer, id)
    }
  }

  async #open(id: string, seed: string): Promise<Editor> {
    const { DocSync, realEnvironment } = this.#build
    const random = prng(seed)
    const doc = new Doc()
    doc.clientID = random.uint32()
    const synced = new DocSync(
      this.#peer,
      id,
      doc,
      { onError: () => undefined },
      {
        ...realEnvironment,
        schedule: (delayMs, act) => this.#clock.schedule(delayMs, act),
        randomBytes: count => Uint8Array.from({ length: count }, () => random.below(256))
      }
    )
    // `loaded` may resolve with a cached copy, and offline it may never resolve.
    await new Promise<void>(resolve => this.#clock.schedule(1000, resolve))
    return { text: doc.getText(), synced }
  }
}
