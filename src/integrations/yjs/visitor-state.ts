/**
 * Sanitises the awareness state of another user, which is what Yjs shares about her presence: her
 * name, her colour and her cursor. She can send anything, and the bindings of CodeMirror,
 * ProseMirror, Quill and Monaco trust it. They write her colours into `style` attributes, convert
 * her name to a string, and throw on a cursor or selection that is not a pair of positions. All
 * other fields pass unchanged.
 */
import { XmlFragment, type Doc } from 'yjs'

type Fields = Readonly<Record<string, unknown>>

/**
 * `#30bced`, `teal`, `hsl(200 80% 50%)` or `var(--ada)`. None can end a declaration or name a URL.
 */
const colour = /^(#[\da-f]+|[a-z]+|(rgba?|hsla?|hwb|(ok)?l(ab|ch)|color|var)\([\w .,%/+-]*\))$/i
/** Yjs adds a type to the `Doc` for each unknown name in a position, and never removes it. */
const rootTypesMax = 256

export function checkedState(received: object, doc: Doc): object {
  if (!isFields(received)) return received
  const state = { ...received }
  if (isFields(received['user'])) state['user'] = checkedUser(received['user'])
  for (const field of ['cursor', 'selection'])
    if (hasBothEnds(received[field])) state[field] = checkedRange(received[field], doc)
  const { cursor, user } = state
  const isUserSafe = isAbsent(user) || isFields(user)
  const suitsAllEditors = isAbsent(cursor) || (hasBothEnds(cursor) && isUserSafe)
  if (suitsAllEditors) return state
  // The state has a cursor that does not suit ProseMirror: either the cursor is no pair of
  // positions, or it comes with a `user` that is no object. Such a state may be right for another
  // kind of app, as the cursor `{ x, y }` is for a whiteboard. So the cursor is hidden only if the
  // `Doc` has an XmlFragment, the type that ProseMirror edits. That editor may be made after the
  // state has arrived, so a getter decides at each read.
  const hasProseMirror = (): boolean =>
    [...doc.share.values()].some(type => type instanceof XmlFragment)
  return Object.defineProperty(state, 'cursor', { get: () => (hasProseMirror() ? null : cursor) })
}

/** Drops an unsafe colour or name. The editor then shows its default in that place. */
function checkedUser(user: Fields): Fields {
  const isSafe = ([field, value]: readonly [string, unknown]): boolean => {
    if (field === 'color' || field === 'colorLight')
      return typeof value === 'string' && colour.test(value)
    // Converting an object to a string can throw, so the name must not be one.
    const isObject = typeof value === 'object' && value !== null
    return field !== 'name' || !isObject
  }
  return Object.fromEntries(Object.entries(user).filter(isSafe))
}

function checkedRange(range: Fields, doc: Doc): Fields | null {
  const anchor = checkedPosition(range['anchor'], doc)
  const head = checkedPosition(range['head'], doc)
  return anchor === undefined || head === undefined ? null : { ...range, anchor, head }
}

/** A relative position of Yjs. Its JSON may leave out the parts that Yjs needs as `null`. */
function checkedPosition(position: unknown, doc: Doc): Fields | undefined {
  if (!isFields(position)) return undefined
  const { type = null, tname = null, item = null, assoc = 0 } = position
  // A position points to an item, to the end of a nested type, or to a root type named `tname`.
  if (type === null && tname === null && item === null) return undefined
  const isAllowedName =
    typeof tname === 'string' && (doc.share.has(tname) || doc.share.size < rootTypesMax)
  const areIdsValid = [type, item].every(id => id === null || isId(id))
  const isValid = areIdsValid && (tname === null || isAllowedName) && typeof assoc === 'number'
  return isValid ? { ...position, type, tname, item } : undefined
}

function isId(id: unknown): boolean {
  return isFields(id) && isCount(id['client']) && isCount(id['clock'])
}

export function isCount(value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= 0
}

function hasBothEnds(range: unknown): range is Fields {
  return isFields(range) && !isAbsent(range['anchor']) && !isAbsent(range['head'])
}

function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function isAbsent(value: unknown): boolean {
  return value === undefined || value === null
}
