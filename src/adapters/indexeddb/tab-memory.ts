/**
 * Remembers which database a tab has used, so that a reload finds the same one. `tab-storage.ts`
 * gives each tab a database of its own, and tells them apart by a number: `name`, `name~2` and so
 * on.
 *
 * The number is kept in sessionStorage, which lives as long as the tab. It is only a hint, and does
 * not prove that the tab owns the database. If Ada duplicates her tab, the browser copies
 * sessionStorage, and both tabs remember the same number. A lock decides which of them gets that
 * database, and the other takes a free one.
 *
 * Where the browser denies sessionStorage, the tab works all the same, and after a reload it takes
 * whichever database is free.
 */

/** Where the number is kept: the tab's sessionStorage. */
export type TabSession = Pick<globalThis.Storage, 'getItem' | 'setItem'>

export class TabMemory {
  readonly #session: () => TabSession
  /** The databases that this page has open. */
  readonly #held = new Set<string>()

  /**
   * `session` returns the tab's sessionStorage. It may throw, and is called anew for each access.
   */
  constructor(session: () => TabSession) {
    this.#session = session
  }

  get holdsAny(): boolean {
    return this.#held.size > 0
  }

  /** Returns the number that this tab had for `name`, if it had one from 1 to `numberMax`. */
  recall(name: string, numberMax: number): number | undefined {
    try {
      const text = this.#session().getItem(sessionKey(name)) ?? ''
      const number = /^[1-9]\d{0,3}$/.test(text) ? Number(text) : Infinity
      return number <= numberMax ? number : undefined
    } catch {
      return undefined
    }
  }

  /**
   * Records that this page has opened the database with this number. If a page has two storages of
   * one name open, the number of the first is the one that a reload finds.
   */
  hold(name: string, number: number, numberMax: number): void {
    const before = this.recall(name, numberMax)
    // Keep the remembered number only if this page still has that database open.
    if (before === undefined || !this.#held.has(heldKey(name, before))) this.#remember(name, number)
    this.#held.add(heldKey(name, number))
  }

  /**
   * Records that the database was closed. Its number stays stored, as the tab may open it again.
   */
  release(name: string, number: number): void {
    this.#held.delete(heldKey(name, number))
  }

  #remember(name: string, number: number): void {
    try {
      this.#session().setItem(sessionKey(name), String(number))
    } catch {
      // sessionStorage is full or denied, so a reload takes whichever database is free.
    }
  }
}

const sessionKey = (name: string): string => `dynamesh:tab:${name}`

const heldKey = (name: string, number: number): string => `${number}:${name}`
