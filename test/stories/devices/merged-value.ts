/**
 * The test oracle for CRDTs: what a value may be, given the edits that it is made of. These are the
 * rules of the data types as a user reads them, written without dots: an edit wins over what it has
 * seen, and concurrent edits are merged.
 */
import type { Value } from './app.ts'
import { namesOf, type Edit } from './edits.ts'

/**
 * A register's time is moved past that of the value before it, so edits that follow each other at
 * once run a little ahead of the clock.
 */
const registerLeadMsMax = 20

/**
 * A sentence for each field that these edits do not explain. With `areClocksRight`, the later of
 * two concurrent edits must win.
 */
export function unexplained(
  value: Value,
  edits: readonly Edit[],
  areClocksRight: boolean
): readonly string[] {
  const found: string[] = []
  const expect = (field: string, shown: unknown, allowed: readonly unknown[]): void => {
    const texts = new Set(allowed.map(each => JSON.stringify(each) ?? 'absent'))
    const text = JSON.stringify(shown) ?? 'absent'
    if (!texts.has(text))
      found.push(
        `${field} is ${text}, and ${namesOf(edits)} make it ${[...texts].slice(0, 8).join(' or ')}`
      )
  }
  for (const field of ['title', 'done', 'amount'] as const)
    expect(field, value[field], registerValues(field, edits, areClocksRight))
  expect('count', value.count, [sum(edits, ({ change }) => change.addToCount)])
  expect('tags', value.tags, [tagsOf(edits)])
  const goods = new Set([
    ...Object.keys(value.goods),
    ...edits.flatMap(({ change }) => change.addToGood?.name ?? [])
  ])
  for (const name of goods) expect(`goods.${name}`, value.goods[name], [quantityOf(name, edits)])
  if (value.stock !== undefined) expect('stock', value.stock, stocks(edits))
  return found
}

function registerValues(
  field: 'title' | 'done' | 'amount',
  edits: readonly Edit[],
  areClocksRight: boolean
): readonly unknown[] {
  const writers = edits.filter(({ change }) => change[field] !== undefined)
  // A put states only what differs from its device's copy. Each title is new, but in another field
  // a put may have said nothing. It then beats only what it has seen, if none of that has its value.
  const losesTo = (edit: Edit, other: Edit): boolean => {
    if (other.kind === 'put' && field !== 'title') {
      const isRepeated = [...other.saw].some(seen => seen.change[field] === other.change[field])
      return other.saw.has(edit) && !isRepeated
    }
    const isLater = other.calledAtMs > edit.madeAtMs + registerLeadMsMax
    return other.saw.has(edit) || (areClocksRight && isLater)
  }
  return writers
    .filter(edit => !writers.some(other => losesTo(edit, other)))
    .map(({ change }) => change[field])
}

/** An add wins over a removal that has not seen it. */
function tagsOf(edits: readonly Edit[]): readonly string[] {
  const isRemoved = (add: Edit): boolean =>
    edits.some(({ change, saw }) => change.removeTag === add.change.addTag && saw.has(add))
  return [
    ...new Set(
      edits.flatMap(edit =>
        edit.change.addTag === undefined || isRemoved(edit) ? [] : [edit.change.addTag]
      )
    )
  ].sort()
}

/**
 * The expected quantity of one good, in a map of counters. An addition counts if no removal of the
 * key has seen it. It also keeps alive the additions that its writer saw in the key, even if a
 * concurrent removal has seen those.
 */
function quantityOf(name: string, edits: readonly Edit[]): number | undefined {
  const changes = edits.filter(({ change }) => change.addToGood?.name === name)
  const removals = edits.filter(({ change }) => change.removeGood === name)
  const staying = (isKnown: (edit: Edit) => boolean): readonly Edit[] =>
    changes.filter(
      edit => isKnown(edit) && !removals.some(removal => isKnown(removal) && removal.saw.has(edit))
    )
  const counted = new Set(staying(() => true))
  // The loop also visits what it adds.
  for (const { saw } of counted)
    for (const edit of staying(each => saw.has(each))) counted.add(edit)
  return counted.size === 0 ? undefined : sum([...counted], ({ change }) => change.addToGood?.by)
}

/**
 * The allowed values of `stock`, a counter that the app's second version derives from `amount`. It
 * starts at any amount that somebody wrote, or at 0 in an entry that was created with it. All
 * additions to it count.
 */
function stocks(edits: readonly Edit[]): readonly number[] {
  const counted = sum(edits, ({ change }) => change.addToStock)
  const upgraded = edits.flatMap(({ change, begins }) =>
    begins === 'with stock' ? [0, change.amount ?? 0] : (change.amount ?? [])
  )
  return upgraded.map(amount => amount + counted)
}

function sum(edits: readonly Edit[], part: (edit: Edit) => number | undefined): number {
  return edits.reduce((total, edit) => total + (part(edit) ?? 0), 0)
}
