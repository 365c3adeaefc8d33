/**
 * Finds the stored values that a type does not show, so that a read can name them in the entry's
 * `issues`. Ada has stored 5 votes as a `number()`, and Ben's app reads that field as a `counter()`.
 * He sees 0, and an issue with her 5.
 *
 * Each type collects these values while it reads, so a read needs no second walk of the tree.
 */
import type { DotNode, HiddenValue } from '../api/data-types.ts'
import type { SchemaIssue } from '../api/remarks.ts'
import { COUNTER_NODE, JSON_TEXT, parsed, REGISTER_NODE, sumOf } from './dot-store.ts'
import { liveValues } from './stamps.ts'

/**
 * Matches the JSON of a register that holds nothing to miss: a default, or the time and the writer
 * that `authored` notes beside a record's fields.
 */
const blank = /^(0|false|""|"\d{12,15} \S+")$/

/**
 * Adds to `hidden` what another kind of type has stored in `node`. `own` is the first character of
 * the names of the reading type's children (`dot-store.ts`).
 */
export function noteOtherKinds(node: DotNode, own: string, hidden?: HiddenValue[]): void {
  if (hidden === undefined) return
  let hasParts = false
  for (const name of node.children.keys()) {
    if (name[0] === own) continue
    const { values } = node.children.get(name) as DotNode
    if (name === REGISTER_NODE) {
      for (const { [JSON_TEXT]: json } of liveValues(values))
        if (!blank.test(json)) hidden.push({ path: [], stored: parsed(json) })
    } else if (name === COUNTER_NODE) {
      if (sumOf(values) !== 0) hidden.push({ path: [], stored: sumOf(values) })
    }
    // A map's key without a dot has been removed. A name that begins with `+[` is no element of a
    // set: it belongs to a `multiValue`, which may share its field with a plain register.
    else hasParts ||= name[0] === '.' || (values.length > 0 && /^(\/|\+[^[])/.test(name))
  }
  if (hasParts) hidden.push({ path: [] })
}

export const issueOfHidden = (value: HiddenValue): SchemaIssue => ({
  ...value,
  message: 'A stored value does not fit the type of this field, and is not shown.'
})
