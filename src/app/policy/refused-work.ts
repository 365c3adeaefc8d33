/**
 * Marks the actions whose earlier work the servers have refused. Offline, Ada adds three lines to a
 * report, and sends "submit". If one line is refused, "submit" would pay the sum of the other two.
 * So her outbox names that line in the action's field `lacks`, and a back end refuses the action
 * (`../actions/deciding.ts`).
 *
 * A write counts if it was unsent when the action was made. One that was refused before is on her
 * screen as a problem by then, and no longer in her report. So a retry, which is a new action, runs.
 * An action's *position* is its field `order`.
 *
 * The same holds for the upload of her receipt. Uploads are in a queue of their own, so an action
 * has in `uploads` the first and the last position of those that were under way when it was made.
 */
import type { KeyValue, RefusedUpload, RefusedWork } from '../../store/extension/policy.ts'
import { namedKey, namedList } from '../../store/support/key-names.ts'
import { utf8 } from '../../store/support/text.ts'
import { teamsActionName } from '../keys/action-keys.ts'
import { elementsOf } from './untrusted-json.ts'

const positionIn = (order: unknown): number => (Number.isSafeInteger(order) ? Number(order) : 0)

const isWithin = (range: unknown, position: number): boolean =>
  Array.isArray(range) && positionIn(range[0]) <= position && position <= positionIn(range[1])

export function positionOf({ value }: KeyValue): number {
  return elementsOf(value)?.reduce((last, { order }) => Math.max(last, positionIn(order)), 0) ?? 0
}

export function afterRefusals(
  { value }: KeyValue,
  refused: readonly RefusedWork[],
  uploads: readonly RefusedUpload[]
): Uint8Array | undefined {
  const elements = elementsOf(value) ?? []
  const marked = elements.map(element => {
    const { id, name, order, lacks } = element
    // An action on a team reads no entries, and may be the very cure, as when Ada joins it.
    if (id === undefined || name === teamsActionName || lacks !== undefined) return element
    const position = positionIn(order)
    const work = refused.find(each => each.madeAfter < position && position <= each.refusedAfter)
    if (work !== undefined) return { ...element, lacks: namedKey(work.key) }
    const upload = uploads.find(each => isWithin(element['uploads'], each.position))
    return upload ? { ...element, lacks: `a file of ${namedList(utf8(upload.group))}` } : element
  })
  const isChanged = marked.some((element, at) => element !== elements[at])
  return isChanged ? utf8(JSON.stringify(marked)) : undefined
}
