/**
 * Validates the *grants* (permissions on key prefixes) and the rate limits that an application
 * gives a client, for its ticket or for a login over HTTP. Both exported functions throw
 * `ERR_OPTIONS`.
 */
import { keyBytesMax } from '../../dynamo/core/limits.ts'
import { isForRooms, type Grant } from '../../dynamo/core/members/grants.ts'
import { limitNames, type Limits } from '../../dynamo/core/members/ticket.ts'
import { itemKey } from '../../dynamo/core/ring/two-part-key.ts'
import { utf8 } from './text.ts'
import { OptionReader } from './option-reader.ts'
import { authorSuffixOf } from './own-id.ts'
import { userBytesMax } from './user-name.ts'

const limitMax = 2 ** 32

export function limitsIn(given: unknown): Partial<Limits> {
  const reader = new OptionReader('limits', given, limitNames)
  const limits = limitNames.map(
    name => [name, reader.integer(name, undefined, 1, limitMax)] as const
  )
  reader.finish()
  return Object.fromEntries(limits.filter(([, limit]) => limit !== undefined))
}

export function grantOf(given: unknown): Grant {
  const reader = new OptionReader('a grant', given, [
    'prefix',
    'read',
    'write',
    'itemsMax',
    'exact',
    'author',
    'label'
  ])
  // A prefix is a text, `[list, item]`, or `[]` for every key.
  const parts: readonly unknown[] = [reader.get('prefix')].flat()
  // An id that is empty by mistake, as in `user:${id}`, must not grant the keys of all users. So a
  // part that is empty or ends in a colon is dropped here, and refused below.
  const endsInName = /[^:]$/
  const texts = parts
    .filter(part => typeof part === 'string')
    .filter(part => part.isWellFormed() && endsInName.test(part))
  const exact = reader.boolean('exact', false)
  const [list, item] = texts.map(text => utf8(text))
  // A grant covers the keys that begin with its prefix. With `exact` it covers one key only, so
  // `[list, item]` is then encoded as that item's key.
  const prefix =
    exact && list !== undefined && item !== undefined ? itemKey(list, item) : utf8(texts.join('/'))
  const grant = {
    prefix,
    read: reader.boolean('read', false),
    write: reader.boolean('write', false)
  }
  if (texts.length < parts.length || parts.length > 2 || grant.prefix.length > keyBytesMax)
    reader.problem(
      'ERR_OPTIONS',
      `prefix must be a text of 1..${keyBytesMax} bytes that does not end in a colon, ` +
        '[list, item], or [] for every key'
    )
  if (exact && parts.length === 0)
    reader.problem('ERR_OPTIONS', 'exact needs a prefix that names one key')
  if (!grant.read && !grant.write)
    reader.problem('ERR_OPTIONS', 'it needs read: true, write: true, or both')
  const itemsMax = itemsMaxIn(reader, grant)
  // `author: undefined`, as from a user name that is missing by mistake, must not grant the entries
  // of all users. So it is the presence of the property that counts, and `authorSuffixIn` refuses
  // an undefined value.
  const hasAuthor = Object.hasOwn(Object(given) as object, 'author')
  const ending = hasAuthor ? authorSuffixIn(reader, grant, exact) : undefined
  const label = reader.text('label', '', keyBytesMax)
  if (label !== '' && grant.write) reader.problem('ERR_OPTIONS', 'label cannot go with write: true')
  const listBytes = listBytesIn(reader, grant, exact, texts)
  reader.finish()
  return {
    ...grant,
    ...(listBytes !== undefined && { listBytes }),
    ...(label !== '' && { label: utf8(label) }),
    ...(itemsMax !== undefined && { itemsMax }),
    ...(exact && { exact }),
    ...(ending && { ending })
  }
}

function itemsMaxIn(reader: OptionReader, { write }: Grant): number | undefined {
  const itemsMax = reader.integer('itemsMax', undefined, 1, limitMax)
  if (itemsMax !== undefined && !write) reader.problem('ERR_OPTIONS', 'itemsMax needs write: true')
  return itemsMax
}

/**
 * Returns the length of the list's name, if a slash follows a colon in the prefix. Such a slash may
 * be part of a name that a user has chosen, so only `[list, item]` names items there.
 */
function listBytesIn(
  reader: OptionReader,
  grant: Grant,
  isExact: boolean,
  [list = '', item]: readonly string[]
): number | undefined {
  if (isExact || isForRooms(grant)) return undefined
  if (item !== undefined) return list.includes(':') ? utf8(list).length : undefined
  const colon = list.indexOf(':')
  if (colon < 0 || !list.includes('/', colon)) return undefined
  if (!list.endsWith('/')) return utf8(list).length
  // `notes.in('ada/').list` is `notes:ada/`, which also spells all entries of Ada's list.
  if (typeof reader.get('prefix') === 'string')
    reader.problem(
      'ERR_OPTIONS',
      `prefix ${JSON.stringify(list)} may mean a group whose name ends in a slash, or the entries ` +
        `of ${JSON.stringify(list.slice(0, -1))}. For the group, pass its name through ` +
        `encodeURIComponent, here and in in(). For the entries, write ${JSON.stringify([list])}`
    )
  return utf8(list).length - 1
}

/** Returns the ending, such as `~ada`, that an entry's id must have for this author to write it. */
function authorSuffixIn(
  reader: OptionReader,
  grant: Grant,
  isExact: boolean
): Uint8Array | undefined {
  const author = reader.text('author', '', userBytesMax, reader.get('author') ?? '')
  if (!grant.write || isExact || isForRooms(grant))
    reader.problem('ERR_OPTIONS', 'author needs write: true, and a prefix that covers lists')
  return author === '' ? undefined : utf8(authorSuffixOf(author))
}
