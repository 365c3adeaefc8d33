/**
 * State-based CRDTs, which are values that merge by themselves, after Riak's data types (Brown et
 * al. 2014). Callers see plain values. A type turns the difference between the value read and the
 * value written into dots (`dot-store.ts`).
 *
 * Each kind of type names its children with its own first character. So a field whose type changes
 * between versions is never misread. A record's field is `.name`, a set's element is `+json`, and a
 * map's entry is `/key`.
 *
 * Each stored value is a tuple of actor, counter, time and JSON, of which the first two are its
 * *dot*. An edit's `kind` is `put` (it states the whole value anew), `update` (only its changes
 * count), or `upgrade` (it converts an entry from an earlier version of the app's schema).
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { OnlyJson } from '../api/json.ts'
import { kindOf } from '../support/text.ts'
import {
  ACTOR,
  childOf,
  compare,
  COUNTER_NODE,
  emptyNode,
  isEntry,
  isSameJson,
  JSON_TEXT,
  jsonOf,
  latest,
  leafOf,
  namesIn,
  parsed,
  REGISTER_NODE,
  sumOf,
  TAKEN_NODE,
  TIME,
  timeAfter,
  withChildren
} from './dot-store.ts'
import { editedKey } from './edited-key.ts'
import { flatReader, flatReaders } from './flat-records.ts'
import { noteOtherKinds } from './hidden-values.ts'
import { mustFit } from './must-fit.ts'
import type { DotNode, Dotted, Edit, DataType, HiddenValue, ValueOf } from '../api/data-types.ts'
import { issuesOf } from './schema.ts'
import { isStamped, liveValues } from './stamps.ts'

/**
 * A register: any JSON value, replaced as a whole. An edit replaces all that it has seen. Of
 * concurrent edits, the later by the writers' clocks is shown, and the others are the entry's
 * `conflicts`. `fallback` is shown while the field is missing or does not fit `schema`. The stored
 * value is then named in the entry's `issues`, and is kept until the field is changed.
 *
 * @example register<'kg' | 'l'>('kg', z.enum(['kg', 'l']))
 */
export function register<Value>(
  fallback: Value,
  schema?: StandardSchemaV1<Value, unknown>,
  ..._json: OnlyJson<Value>
): DataType<Value> {
  const fits = (value: unknown): boolean =>
    value !== undefined && issuesOf(schema, value).length === 0
  const hides = (node: DotNode): boolean => {
    const stored = latest(childOf(node, REGISTER_NODE).values)
    return stored !== undefined && !fits(jsonOf(stored))
  }
  return { ...registerOf(fallback, 'a value that fits its schema', fits), ...(schema && { hides }) }
}

/**
 * A {@link register} of a string. For text that people edit together, see `dynamesh/yjs`.
 *
 * @example record({ title: text() })
 */
export function text(fallback = ''): DataType<string> {
  return registerOf(fallback, 'a string', value => typeof value === 'string')
}

/**
 * A {@link register} of a number, in which -0 becomes 0. For amounts that add up, see {@link counter}.
 *
 * @example record({ price: number() })
 */
export function number(fallback = 0): DataType<number> {
  return registerOf(fallback, 'a number', Number.isFinite)
}

/**
 * A {@link register} of a boolean, false at first.
 *
 * @example record({ done: flag() })
 */
export function flag(): DataType<boolean> {
  return registerOf<boolean>(false, 'true or false', value => typeof value === 'boolean')
}

function registerOf<Value>(
  fallback: Value,
  expected: string,
  fits: (value: unknown) => boolean
): DataType<Value> {
  try {
    structuredClone(fallback)
  } catch (cause) {
    throw new StoreError('ERR_OPTIONS', 'A fallback must be plain JSON, as in register(null).', {
      cause
    })
  }
  const read = (node: DotNode, hidden?: HiddenValue[]): Value => {
    const stored = latest(childOf(node, REGISTER_NODE).values)
    const value = stored && jsonOf(stored)
    if (stored === undefined || node.children.size > 1) noteOtherKinds(node, REGISTER_NODE, hidden)
    if (fits(value)) return value as Value
    if (stored !== undefined) hidden?.push({ path: [], stored: value })
    return typeof fallback === 'object' ? structuredClone(fallback) : fallback
  }
  return {
    needsDots: false,
    accepts: fits,
    read,
    write: (node, value, edit) => {
      mustFit(fits(value), expected, value, edit)
      const isChanged = !isSameJson(value, read(node))
      if (!isChanged && !edit.isNew && edit.kind !== 'put') return node
      const { values } = childOf(node, REGISTER_NODE)
      const written = valuesAfter(values, JSON.stringify(value), isChanged, edit)
      return withChildren(node, [[REGISTER_NODE, leafOf(...written)]])
    }
  }
}

/** The values of a register into which an edit writes `json`. */
function valuesAfter(
  values: readonly Dotted[],
  json: string,
  isChanged: boolean,
  edit: Edit
): readonly Dotted[] {
  const shown = latest(values)
  // Two devices may create the same entry, and only one of them sets this field. The other fills in
  // the default, which gets the time 0 so that it loses.
  const timeMs = isChanged || edit.kind !== 'update' ? timeAfter(shown, edit.wallMs) : 0
  if (edit.stamp !== undefined && timeMs > 0) {
    // The *stamp* of a new value names the values that it replaces (`stamps.ts`). A changed value
    // replaces all of them. A put that writes the shown value again has not chosen between the
    // concurrent values, so the others stay as conflicts.
    const stated = isChanged ? json : shown?.[JSON_TEXT]
    const endsOthers = isChanged && edit.keepsReplaced?.(values) !== true
    const losers = endsOthers ? [] : liveValues(values).filter(each => each[JSON_TEXT] !== stated)
    const replaced = values.filter(each => !losers.includes(each))
    return [...losers, edit.stamp({ json, timeMs, replaced })]
  }
  // The value gets no stamp if it is an upgrade's, of a `lastWriteWins` field, or a filled-in
  // default. Inside a map, where `registerActor` is undefined, it has the edit's own dot. Elsewhere
  // its time alone decides a merge, so it needs no dot of its own. Its actor is then
  // `registerActor`: an upgrade's name with the counter 1, or an empty text with the counter 0 for
  // any other edit.
  const isUpgrade = edit.kind === 'upgrade'
  const { actor, counter } =
    edit.registerActor === undefined
      ? edit
      : { actor: edit.registerActor, counter: Number(isUpgrade) }
  // An upgrade keeps the stamped values beside its own. It must not end their conflicts, and a
  // later edit needs their stamps to say that it has replaced them.
  return [...(isUpgrade ? values.filter(isStamped) : []), [actor, counter, timeMs, json]]
}

/**
 * Exempts a field from conflicts: of concurrent edits the later wins, and the other is dropped. Use
 * it where the losing value is worthless, as that of a timestamp or a cursor is.
 *
 * @example record({ title: text(), updatedAt: lastWriteWins(number()) })
 */
export function lastWriteWins<Value>(type: DataType<Value>): DataType<Value> {
  if (kindOf(type) !== 'an object' || !('write' in type))
    throw new StoreError(
      'ERR_OPTIONS',
      `lastWriteWins needs a data type, as in lastWriteWins(number()), got ${kindOf(type)}.`
    )
  return {
    ...type,
    keepsNoConflicts: true,
    write: (node, value, edit) => type.write(node, value, { ...edit, stamp: undefined })
  }
}

/**
 * An integer that counts up and down (a PN-counter). Concurrent changes add up, so two devices that
 * both lower 3 to 0 leave -3. For an amount that people set, see {@link number}.
 *
 * @example await peer.collection('likes', { of: counter() }).update('post', (likes = 0) => likes + 1)
 */
export function counter(): DataType<number> {
  return {
    needsDots: true,
    read: (node, hidden) => {
      noteOtherKinds(node, COUNTER_NODE, hidden)
      return sumOf(childOf(node, COUNTER_NODE).values)
    },
    write: (node, value, edit) => {
      mustFit(
        Number.isSafeInteger(value),
        'an integer',
        value,
        edit,
        Number.isFinite(value) ? String(value) : undefined
      )
      const { values } = childOf(node, COUNTER_NODE)
      if (value === sumOf(values)) return node
      // Each actor has a count of its own. This actor's is set so that all add up to `value`.
      const others = values.filter(([actor]) => actor !== edit.actor)
      return withChildren(node, [
        [
          COUNTER_NODE,
          leafOf(...others, [edit.actor, edit.counter, 0, JSON.stringify(value - sumOf(others))])
        ],
        [TAKEN_NODE, annotationOfTaken(node, value, edit)]
      ])
    }
  }
}

/**
 * Returns the metadata that keeps a counter from going negative when its upgrade loses to another.
 * Ada's upgrade fills a stock counter with 10, and she takes 8. If Ben's concurrent upgrade wins
 * and fills it with 5, the counter would show -3. So her edit notes that she took 8 from a count of
 * 10, and the merge then keeps the 10 (`withoutOverdraft` in `upgrades.ts`).
 *
 * Of concurrent notes, the one with the largest amount must survive. Every merge keeps the note
 * with the highest time, so the amount is stored in the tuple's time field.
 */
function annotationOfTaken(node: DotNode, value: number, { kind, upgraders }: Edit): DotNode {
  const { values } = childOf(node, COUNTER_NODE)
  const annotation = childOf(node, TAKEN_NODE)
  const [base, ...furtherUpgrades] = values.filter(([actor]) => upgraders.has(actor))
  // An upgrade may fill a new counter, or convert an existing one *in place* by adding a count to
  // the old ones. Only a new counter gets the annotation, at its first edit. So several counts
  // without an annotation mean that the counter was converted in place.
  const isConvertedInPlace = values.length > 1 && annotation === emptyNode
  const hasOneUpgrade = base !== undefined && furtherUpgrades.length === 0
  if (kind === 'upgrade' || !hasOneUpgrade || isConvertedInPlace) return annotation
  const taken = value < 0 ? 0 : Math.max(sumOf([base]) - value, 0)
  return taken > (annotation.values[0]?.[TIME] ?? -1)
    ? leafOf(['', 0, taken, JSON.stringify([base[ACTOR], base[JSON_TEXT]])])
    : annotation
}

/**
 * A set of strings or numbers, shown as a sorted array. An add wins over a concurrent removal (an
 * observed-remove set). Appending an element that is already there counts as an add.
 *
 * @example await peer.collection('tags', { of: set() }).update('post', (tags = []) => [...tags, 'new'])
 */
export function set<Element extends string | number = string>(): DataType<
  readonly NoInfer<Element>[]
> {
  const isElement = (value: unknown): value is Element =>
    typeof value === 'string' || Number.isFinite(value)
  return {
    needsDots: true,
    read: (node, hidden) => {
      noteOtherKinds(node, '+', hidden)
      return namesIn(node, '+')
        .map(parsed)
        .filter(isElement)
        .sort((a, b) => compare(typeof a, typeof b) || compare(a, b))
    },
    write: (node, elements, edit) => {
      mustFit(
        Array.isArray(elements) && elements.every(isElement),
        'an array of strings or numbers',
        elements,
        edit
      )
      // `removed` begins with all stored elements, and loses each that is still there. An element
      // is added if it was not stored, if it comes a second time, or if the edit is a put.
      const removed = new Set(namesIn(node, '+'))
      const added = elements
        .map(element => JSON.stringify(element))
        .filter(name => !removed.delete(name) || edit.kind === 'put')
      return withChildren(node, [
        ...[...removed].map(name => [`+${name}`, emptyNode] as const),
        ...added.map(name => [`+${name}`, leafOf([edit.actor, edit.counter, 0, '0'])] as const)
      ])
    }
  }
}

/**
 * Named fields, each merged by its own type. Stored fields that are not named here are kept.
 *
 * @example record({ title: text(), done: flag(), amount: counter() })
 */
export function record<Fields extends Readonly<Record<string, DataType<unknown>>>>(
  fields: Fields
): DataType<{ readonly [Name in keyof Fields]: ValueOf<Fields[Name]> }> {
  const types = Object.entries(fields)
  for (const [name, type] of types)
    if (kindOf(type) !== 'an object')
      throw new StoreError(
        'ERR_OPTIONS',
        `The field ${name} must be a data type, such as text(), got ${kindOf(type)}.`
      )
  const childName = (name: string, { storedName = name }: DataType<unknown>): string =>
    `.${storedName}`
  const childNames = types.map(([name, type]) => childName(name, type))
  const twice = childNames.find((name, index) => childNames.indexOf(name) !== index)
  if (twice !== undefined)
    throw new StoreError(
      'ERR_OPTIONS',
      `Two fields are stored as ${twice.slice(1)}. Give one of them another name with storedAs.`
    )
  const typeOf = (name: string): DataType<unknown> | undefined =>
    types.find(([field]) => field === name)?.[1]
  const byChildName = new Map(types.map(field => [childName(...field), field]))
  /** A read fills a copy of this object. Assigning would not create a field named `__proto__`. */
  const template = Object.fromEntries<unknown>(types)
  const expected = `an object with only the fields ${Object.keys(fields).join(', ')}`
  const read = (node: DotNode, hidden?: HiddenValue[]) => {
    noteOtherKinds(node, '.', hidden)
    const value = { ...template }
    for (const [stored, [name, type]] of byChildName)
      value[name] = readPart(name, type, childOf(node, stored), hidden)
    return value as { [Name in keyof Fields]: ValueOf<Fields[Name]> }
  }
  const needsDots = types.some(([, type]) => type.needsDots)
  if (!needsDots) flatReaders.set(read, flatReader(byChildName, template))
  return {
    needsDots,
    typeOf,
    typeAt: name => byChildName.get(name)?.[1],
    fieldAt: name => byChildName.get(name)?.[0],
    shape: JSON.stringify(childNames.toSorted()),
    fallbackOf: name => typeOf(name)?.read(emptyNode),
    read,
    write: (node, value, edit) => {
      mustFit(kindOf(value) === 'an object', expected, value, edit)
      const unknown = Object.keys(value).find(name => !Object.hasOwn(fields, name))
      if (unknown !== undefined)
        mustFit(false, expected, value, edit, `one with ${JSON.stringify(unknown.slice(0, 64))}`)
      return withChildren(
        node,
        types.map(([name, type], at) => {
          const stored = childNames[at] as string
          return [stored, type.write(childOf(node, stored), value[name], { ...edit, field: name })]
        })
      )
    }
  }
}

/**
 * A field of a {@link record} that is stored under another name than the app uses. Give a renamed
 * field its first name here. Old and new tabs then edit the same field, and need no `upgrade`.
 *
 * @example record({ findings: storedAs('notes', text()) })
 */
export function storedAs<Value>(name: string, type: DataType<Value>): DataType<Value> {
  if (typeof name !== 'string' || kindOf(type) !== 'an object')
    throw new StoreError(
      'ERR_OPTIONS',
      "storedAs needs a name and a data type, as in storedAs('notes', text()), " +
        `got ${kindOf(name)} and ${kindOf(type)}.`
    )
  return { ...type, storedName: name }
}

/**
 * Any keys, with values of one type. An edit wins over a concurrent removal of its key. The key
 * then has the whole value that the writer of the edit saw. If several people have edited the key,
 * their values are merged, except for the edits that somebody had seen when removing it.
 *
 * @example await peer.collection('polls', { of: map(counter()) }).update('lunch', votes => ({ ...votes, soup: (votes?.soup ?? 0) + 1 }))
 */
export function map<Value>(type: DataType<Value>): DataType<Readonly<Record<string, Value>>> {
  return {
    needsDots: true,
    typeOf: () => type,
    typeAt: name => (isEntry(name) ? type : undefined),
    shape: `/${type.shape ?? ''}`,
    read: (node, hidden) => {
      noteOtherKinds(node, '/', hidden)
      return Object.fromEntries(
        namesIn(node, '/')
          .filter(name => entryOf(node, name) !== emptyNode)
          .map(name => [name, readPart(name, type, childOf(node, `/${name}`), hidden)])
      )
    },
    write: (node, entries, edit) => {
      mustFit(kindOf(entries) === 'an object', 'an object', entries, edit)
      // An unchanged entry stays as it is. A changed one gets a fresh dot, so that it survives a
      // concurrent removal.
      const written = Object.entries(entries).map(([name, value]): [string, DotNode] => {
        const stored = entryOf(node, name)
        const isNew = stored === emptyNode
        const inner = { ...edit, isNew, registerActor: undefined }
        if (!isNew && edit.kind !== 'put' && isSameJson(type.read(stored), value))
          return [`/${name}`, stored]
        const entry = type.write(stored, value, inner)
        return [`/${name}`, !isNew && edit.kind === 'upgrade' ? entry : editedKey(entry, edit)]
      })
      const removed = namesIn(node, '/').filter(name => !Object.hasOwn(entries, name))
      return withChildren(node, [
        ...removed.map(name => [`/${name}`, emptyNode] as const),
        ...written
      ])
    }
  }
}

/**
 * Returns a map's entry, or `emptyNode` if it is removed. An entry exists while its own node has a
 * dot. A removed entry may still have children, which an upgrade has written, and those do not
 * count.
 */
function entryOf(map: DotNode, name: string): DotNode {
  const entry = childOf(map, `/${name}`)
  return entry.values.length > 0 ? entry : emptyNode
}

/** Reads a record's field or a map's entry. The paths of the values that it hides get its name. */
function readPart<Value>(
  name: string,
  type: DataType<Value>,
  node: DotNode,
  hidden: HiddenValue[] | undefined
): Value {
  const earlier = hidden?.length
  const value = type.read(node, hidden)
  if (hidden !== undefined && hidden.length !== earlier)
    for (const each of hidden.slice(earlier)) each.path = [name, ...each.path]
  return value
}
