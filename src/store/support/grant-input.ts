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
  const itemsMax = reader.integer('itemsMax', undefined, 1, limitMax)
  if (itemsMax !== undefined && !grant.write)
    reader.problem('ERR_OPTIONS', 'itemsMax needs write: true')
  // `author: undefined`, as from a user name that is missing by mistake, must not grant the entries
  // of all users. So it is the presence of the property that counts, and `authorSuffixIn` refuses
  // an undefined value.
  const hasAuthor = Object.hasOwn(Object(given) as object, 'author')
  const ending = hasAuthor ? authorSuffixIn(reader, grant, exact) : undefined
  const label = reader.text('label', '', keyBytesMax)
  if (label !== '' && grant.write) reader.problem('ERR_OPTIONS', 'label cannot go with write: true')
  reader.finish()
  return {
    ...grant,
    ...(label !== '' && { label: utf8(label) }),
    ...(itemsMax !== undefined && { itemsMax }),
    ...(exact && { exact }),
    ...(ending && { ending })
  }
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
