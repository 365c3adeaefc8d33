/** What the users have done, to compare with what a new device shows. */
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { poll } from '../../setup/poll.ts'
import type { MediaWindow, Row } from './media-window.ts'

export interface User {
  readonly name: string
  readonly window: MediaWindow
}

const restMs = 1500

export class Ledger {
  readonly #rows = new Map<string, Row>()
  #begun = 0

  get tasks(): number {
    return this.#rows.size
  }

  get photos(): number {
    return [...this.#rows.values()].filter(({ hasFile }) => hasFile).length
  }

  get summary(): string {
    const actions = [...this.#rows.values()].filter(({ taker }) => taker !== '').length
    return `${this.#rows.size} tasks, ${this.photos} files, ${actions} actions`
  }

  note(title: string, fields: Partial<Row> = {}): void {
    this.#rows.set(title, {
      title,
      isDone: false,
      taker: '',
      comments: [],
      hasFile: false,
      ...fields
    })
  }

  change(title: string, fields: Partial<Row>): void {
    const row = { ...(this.#rows.get(title) ?? assert.fail(`no task is "${title}"`)), ...fields }
    this.#rows.delete(title)
    this.#rows.set(row.title, row)
  }

  /** Adds a task with a photo, takes it, and types into its title. Each would show if it came twice. */
  async work({ name, window }: User): Promise<void> {
    const title = `${name} ${++this.#begun}`
    await window.addWithPhoto(title, 'small')
    await window.press(title, 'Take')
    await window.task(title).getByLabel('Title').fill(`${title} typed`)
    this.note(`${title} typed`, { taker: name, hasFile: true })
  }

  /** The users work before, during and after the event. */
  async during<T>(users: readonly User[], event: () => Promise<T>): Promise<T> {
    const over = new AbortController()
    const working = users.map(async user => {
      while (!over.signal.aborted) {
        const startMs = performance.now()
        await this.work(user)
        // On a busy computer the list would grow until the browser does nothing but draw it.
        const ms = Math.max(restMs, 3 * (performance.now() - startMs))
        await pause(ms, undefined, { signal: over.signal }).catch(() => {})
      }
      await this.work(user)
    })
    const [result] = await Promise.all([event().finally(() => over.abort()), ...working])
    return result
  }

  /** Resolves when the window shows each row once and no other, and has loaded all files. */
  async isShownBy(window: MediaWindow): Promise<void> {
    const expected = [...this.#rows.values()].sort(byTitle)
    const shown = async (): Promise<readonly Row[]> => (await window.rows()).toSorted(byTitle)
    await poll('the rows', async () => isDeepStrictEqual(await shown(), expected)).catch(() => {})
    assert.deepEqual(await shown(), expected)
    await window.page.evaluate(() => Promise.all([...document.images].map(one => one.decode())))
    assert.deepEqual(await window.page.getByRole('alert').allInnerTexts(), [])
  }
}

const byTitle = (one: Row, other: Row): number => one.title.localeCompare(other.title)
