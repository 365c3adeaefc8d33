/**
 * Optimistic updates on a server-rendered page, before its peer has loaded. The server has put some
 * entries (*rows*) into the HTML, as a `Rendered`: either one entry, which has an `id`, or a range
 * of a list. The user can edit them at once. `edits.ts` queues each edit for the peer, and calls
 * `set` here, so that the page shows the rendered rows with the edits on top.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import type { Entry } from '../../store/api/collections.ts'
import type { Conflicts } from '../../store/api/conflicts.ts'
import { firstValue, showing, spanRead, type LiveRows } from '../../store/api/first-value.ts'
import type { Rendered } from '../../store/api/rendered.ts'
import { unknownEntries, unknownEntry } from '../../store/api/unknown.ts'
import { cell, type Cell, type Live } from '../../store/support/live.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import { utf8 } from '../../store/support/text.ts'
import { valueAt } from '../../store/support/value-path.ts'
import { following } from '../runtime/work.ts'
import { isUserGone, pageLogins, renderedUsers } from './page-logins.ts'

const earlyRowsByRendered = /* @__PURE__ */ new WeakMap<Rendered, unknown>()

export function earlyRows<Value>(rendered: Rendered<Value>): EarlyRows<Value> {
  if (!earlyRowsByRendered.has(rendered)) earlyRowsByRendered.set(rendered, new EarlyRows(rendered))
  return earlyRowsByRendered.get(rendered) as EarlyRows<Value>
}

/** An id as a binary string of its UTF-8 bytes, which sorts in the order of the stored list. */
const nameOf = (id: string): string => toMapKey(utf8(id))

/**
 * Makes the row for an edited value. A field keeps its conflicts if the edit has left its shown
 * value alone. The peer will do the same when it applies the edit to the stored entry.
 */
function edited<Value>(id: string, value: Value, old: Entry<Value> | undefined): Entry<Value> {
  const kept = Object.entries<Conflicts[string]>(old?.conflicts ?? {}).filter(([, conflicts]) =>
    conflicts?.every(({ path, shown }) => isSameValue(valueAt(value, path), shown.value))
  )
  if (kept.length === 0) return { id, value }
  return { id, value, conflicts: Object.fromEntries(kept) as Conflicts<Value> }
}

class EarlyRows<Value> {
  readonly shown: Live<LiveRows<Value>>
  /** True once a peer's rows have replaced these. Showing these again would go back in time. */
  isReplaced = false
  readonly #rendered: Rendered<Value>
  readonly #edited: Cell<LiveRows<Value>>
  #entries: Rendered<Value>['entries']

  constructor(rendered: Rendered<Value>) {
    renderedUsers.set(rendered.cluster, rendered.user)
    this.#rendered = rendered
    this.#entries = rendered.entries
    this.#edited = cell(firstValue(rendered))
    // The rows were rendered for one user. Once the page learns that she is no longer logged in
    // (`isUserGone`), it hides them, and shows the state of a list that is not loaded yet.
    const nothing = 'id' in rendered ? unknownEntry : unknownEntries
    this.shown = following([this.#edited, pageLogins], () =>
      isUserGone(rendered) ? nothing : this.#edited.snapshot()
    )
  }

  /** True if the id is in the range that the server has read, whether or not the entry exists. */
  knows(id: string): boolean {
    if ('id' in this.#rendered) return id === this.#rendered.id
    const { from, to } = spanRead(this.#rendered)
    return nameOf(id) >= from && nameOf(id) < to
  }

  get(id: string): Value | undefined {
    return this.#entries.find(entry => entry.id === id)?.value
  }

  /** Sets a row, or deletes it for `undefined`. */
  set(id: string, value: Value | undefined): void {
    if (!this.knows(id)) return
    const isReverse = 'reverse' in this.#rendered && this.#rendered.reverse
    const name = nameOf(id)
    const others = this.#entries.filter(entry => entry.id !== id)
    const before = others.filter(other =>
      isReverse ? nameOf(other.id) > name : nameOf(other.id) < name
    )
    const old = this.#entries.find(entry => entry.id === id)
    this.#entries =
      value === undefined ? others : others.toSpliced(before.length, 0, edited(id, value, old))
    this.#edited.set(showing(this.#rendered, this.#entries))
  }
}
