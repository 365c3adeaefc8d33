/**
 * Checks a value against the reference model (`edits.ts`), wherever it is seen: in a live query, in
 * the callback of an `update`, or at the owners in the end. The value must be a merge of edits that
 * users made, and the final one must lack no accepted edit.
 *
 * The field `marks` of a value has a unique tag of each edit in it. A *place* is an entry's
 * address. A `'void'` edit is one that must have no effect, and a *replacer* of an edit is a put or
 * a delete that takes it away.
 */
import type { Value } from './app.ts'
import { keyOf, namesOf, newestOf, replaces, type Edit, type EntryAddress } from './edits.ts'
import { fateOfExpired, isRevived, wasStoredOverdue } from './late-edits.ts'
import { unexplained } from './merged-value.ts'
import type { Scene } from './scene.ts'

export class ValueChecks {
  readonly #scene: Scene
  /** Most values are seen many times, and checked once. */
  readonly #checked = new Set<string>()

  constructor(scene: Scene) {
    this.#scene = scene
  }

  /** Checks that a value is the merge of edits that users made, and returns these. */
  editsIn(place: EntryAddress, value: Value | undefined, where: string): readonly Edit[] {
    if (value === undefined) return []
    const scene = this.#scene
    const edits = scene.edits.marked(value.marks).toSorted((a, b) => a.number - b.number)
    const text = keyOf(place) + JSON.stringify(value)
    if (this.#checked.has(text)) return edits
    this.#checked.add(text)
    scene.count('checked: values')
    const [problem] = [
      ...this.#incomplete(place, value, edits),
      ...unexplained(value, edits, scene.profile.areClocksRight)
    ]
    if (problem !== undefined) scene.found('INVENTED', `${where}, ${problem}`, place, edits)
    return edits
  }

  /** Checks what the owners have once everything is at rest. */
  finalState(place: EntryAddress, value: Value | undefined): void {
    const scene = this.#scene
    const edits = this.editsIn(place, value, 'at the owners')
    this.#checkNoneLost(place, edits)
    const unwanted = edits.filter(({ outcome }) => outcome === 'void')
    if (unwanted.length > 0)
      scene.found('UNWANTED', `the owners end with ${namesOf(unwanted)}`, place, unwanted)
    this.#checkNoneExpired(place, edits)
    this.#checkNoneReplaced(place, edits)
  }

  #checkNoneLost(place: EntryAddress, edits: readonly Edit[]): void {
    const scene = this.#scene
    const lost = scene.edits
      .at(place)
      .filter(
        edit => !edits.includes(edit) && (this.mustCount(edit) || this.#mustOutlast(edit, edits))
      )
    if (lost.length > 0)
      scene.found(
        'VANISHED',
        `the owners end with ${namesOf(edits)}, without ${namesOf(lost)}`,
        place,
        lost
      )
  }

  /** The final value must not have expired, nor contain edits of an earlier value that has. */
  #checkNoneExpired(place: EntryAddress, edits: readonly Edit[]): void {
    const scene = this.#scene
    if (isOverdue(edits, scene.nowMs))
      scene.found('OVERDUE', `the owners end with ${namesOf(edits)}`, place, edits)
    const revived = edits.filter(edit => isRevived(scene, edit, edits))
    // An edit contains all edits before it, so one that was stored too late excuses the others.
    if (revived.some(edit => wasStoredOverdue(scene, edit))) scene.excuse('lateEdit')
    else if (revived.length > 0)
      scene.found('OVERDUE', `a new value has brought back ${namesOf(revived)}`, place, revived)
  }

  /** The final value must have no edit that an accepted put or delete had seen. */
  #checkNoneReplaced(place: EntryAddress, edits: readonly Edit[]): void {
    const scene = this.#scene
    for (const edit of newestOf(edits)) {
      const replacer = scene.edits
        .at(place)
        .find(other => replaces(other) && other.saw.has(edit) && this.#isBinding(other))
      // An edit that wins over the delete brings all that its device had merged into it.
      const isCarried = edits.some(
        other => other.mayCarry.has(edit) && replacer?.saw.has(other) !== true
      )
      if (replacer !== undefined && !isCarried)
        scene.found(
          'UNDELETED',
          `the owners end with #${edit.number}, which the ${replacer.kind} #${replacer.number} had seen`,
          place,
          [edit, replacer]
        )
    }
  }

  /**
   * True for an edit that the owners must have, or get: it was accepted, and cannot have been
   * overwritten, deleted or expired.
   */
  mustCount(edit: Edit): boolean {
    return edit.kind !== 'delete' && this.#isBinding(edit) && !this.mayBeGone(edit)
  }

  /** True if a put, a delete or its expiry may have taken an edit away. */
  mayBeGone(edit: Edit): boolean {
    const scene = this.#scene
    // An edit that failed was shown on its own device until then, so it counts here too.
    return (
      edit.expiresAtMs <= scene.nowMs + 1 ||
      this.mayHaveExpiredWithPut(edit) ||
      scene.edits.replacersOf(edit).some(other => other.outcome !== 'void')
    )
  }

  /**
   * True for an update that names no expiry, and so takes the one that a concurrent put has named,
   * if that time has come since the update was made.
   */
  mayHaveExpiredWithPut(edit: Edit): boolean {
    if (edit.kind !== 'update' || edit.begins !== 'no' || edit.removesExpiry) return false
    const { edits, nowMs } = this.#scene
    const isConcurrentPut = (other: Edit): boolean =>
      other.kind === 'put' && other.outcome !== 'void' && !edit.saw.has(other)
    return edits
      .at(edit)
      .filter(isConcurrentPut)
      .some(({ expiresAtMs }) => edit.calledAtMs < expiresAtMs && expiresAtMs <= nowMs + 1)
  }

  /**
   * True for a missing edit that had to survive, because another edit removed the value's expiry in
   * time (`late-edits.ts`).
   */
  #mustOutlast(edit: Edit, final: readonly Edit[]): boolean {
    const outcome = this.#isBinding(edit) ? fateOfExpired(this.#scene, edit, final) : undefined
    if (outcome !== undefined) this.#scene.count(`expired though renewed: ${outcome}`)
    return outcome === 'without cause'
  }

  /** True for an edit that was accepted, and that no damaged disk may have destroyed. */
  #isBinding(edit: Edit): boolean {
    return edit.outcome === 'accepted' && !this.#scene.mayBeDestroyed(edit)
  }

  /**
   * A value consists of edits of its own entry, and is causally closed: with each update it has the
   * edits that the update had seen, unless a put has replaced those.
   */
  #incomplete(place: EntryAddress, value: Value, edits: readonly Edit[]): readonly string[] {
    const hasUnknownMark = edits.length < value.marks.length
    if (edits.length === 0 || hasUnknownMark || edits.some(edit => keyOf(edit) !== keyOf(place)))
      return [`nobody wrote ${JSON.stringify(value)}`]
    const isReplaced = (edit: Edit): boolean =>
      this.#scene.edits.replacersOf(edit).some(({ kind }) => kind !== 'delete')
    const contained = new Set(edits)
    return edits
      .filter(({ kind }) => kind === 'update')
      .flatMap(edit => {
        const missing = [...edit.saw].filter(seen => !contained.has(seen) && !isReplaced(seen))
        return missing.length === 0
          ? []
          : [`#${edit.number} is there without ${namesOf(missing)}, to which it was made`]
      })
  }
}

/** True if the value with these edits had expired at `atMs`. */
export function isOverdue(edits: readonly Edit[], atMs: number): boolean {
  return edits.length > 0 && edits.every(({ expiresAtMs }) => expiresAtMs < atMs)
}
