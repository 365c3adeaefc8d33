/**
 * Turns `--list`, `--collection`, `--team` and `--user` into a filter on keys, for `undo`, `export`
 * and `import`. A collection has a list for each team or user, which is named after both:
 * `tasks:firm` has the tasks of the team `firm`. Such a list is called a *scope*, and a *group* in
 * the help texts. `inScope` and `ofUser` use `scope` for just the team's or user's part of that
 * name, here `firm`.
 */
import { isAddressList } from '../../../dynamo/core/forwarding-address.ts'
import { decodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { authorOf, isChosenId, userGroup } from '../../../app/model/ids.ts'
import { documentOf } from '../../../dynamo/core/document-log.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { itemKey, partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import { utf8 } from '../../../store/support/text.ts'
import type { Access } from '../../access/access.ts'
import { alwaysOnCopyRemedy } from '../../access/cluster-options.ts'
import { usageError } from '../../shell/invocation/arguments.ts'
import type { Flags, Invocation } from '../../shell/invocation/command.ts'
import { listOfParts, partsOfList } from '../model/list-name.ts'
import type { Model } from '../model/model.ts'

export const selectionFlags: Flags = {
  list: {
    kind: 'text',
    value: 'LIST',
    help: 'One list without its groups, such as tasks:firm for the team firm.'
  },
  collection: { kind: 'text', value: 'NAME', help: 'A collection with all its groups.' },
  team: { kind: 'text', value: 'ID', help: "A team's data, or with --collection that part of it." },
  user: { kind: 'text', value: 'NAME', help: "A user's private data, or that part of it." },
  'own-entries': {
    kind: 'switch',
    help: 'With --user: also her own entries in teams and public collections, which an export always has. All lists are read.'
  }
}

export interface Selection {
  /** For messages, like `the list tasks`. */
  readonly text: string
  /** Where an import puts the records that name no list. */
  readonly list: string | undefined
  /** The team's id, if all of that team's data is meant. */
  readonly team?: string | undefined
  /** True if the list may have selected entries. */
  readonly has: (list: string) => boolean
  /** A finer test, for a selection whose lists may have other data too. */
  readonly hasEntry?: ((list: string, id: string) => boolean) | undefined
}

/**
 * `undefined` if no flag selects anything. With `impliesOwnEntries`, `--user` selects as if
 * `--own-entries` were given too.
 */
export function selectionOf(
  invocation: Invocation,
  model: Model | undefined,
  { impliesOwnEntries = false } = {}
): Selection | undefined {
  const names = ['list', 'collection', 'team', 'user']
  const [list, collection, team, user] = names.map(name => invocation.text(name))
  if ([list, collection, team, user].includes(''))
    throw usageError('A name is empty. Is a variable not set?')
  // These flags exclude each other, except that --collection may narrow --team or --user.
  const [one, other] = names.filter(
    name => invocation.has(name) && (name !== 'collection' || list !== undefined)
  )
  if (other !== undefined)
    throw usageError(`--${one} and --${other} both say which data is meant; give one of them.`)
  const withOwnEntries = invocation.switch('own-entries')
  if (withOwnEntries && user === undefined) throw usageError('--own-entries needs --user NAME.')
  if (list !== undefined) return { text: `the list ${list}`, list, has: name => name === list }
  if (team !== undefined) return ofTeam(team, collection, model)
  if (user !== undefined)
    return ofUser(user, collection, model, withOwnEntries || impliesOwnEntries)
  if (collection === undefined) return undefined
  return {
    text: `the collection ${collection}`,
    list: collection,
    has: name => isUnder(collection, name)
  }
}

/**
 * True if `list` is the scope itself or lies below it. As in the grants of a ticket, `board:4`
 * covers `board:4:7` and `board:4/notes`, and not `board:42`.
 */
const isUnder = (scope: string, list: string): boolean =>
  list.startsWith(scope) && /^([:/]|$)/.test(list.slice(scope.length, scope.length + 1))

/**
 * Returns a test for the lists that belong to one team or user (`scope`) in these collections.
 * `'all'` means all collections but the library's own, whose names begin with `@`.
 */
function inScope(scope: string, collections: readonly string[] | 'all'): Selection['has'] {
  return list => {
    const [name] = partsOfList(list)
    const isMeant = collections === 'all' ? !name.startsWith('@') : collections.includes(name)
    return isMeant && isUnder(listOfParts([name, scope]), list)
  }
}

function ofTeam(team: string, collection: string | undefined, model: Model | undefined): Selection {
  // A team named `42` and a user named `42` both have lists that end in `:42`. So if somebody has
  // chosen the team's id (`isChosenId`), the model must say which collections belong to teams. An
  // id that a page has generated looks like no user's name, so all lists with that id are the
  // team's, and no model is needed.
  const allOfTeam = (): readonly string[] | 'all' =>
    model?.teamCollections ?? (isChosenId(team) ? failWithoutRules('team') : 'all')
  const collections = collection === undefined ? allOfTeam() : [collection]
  return {
    text: `the team ${team}`,
    list: collection && listOfParts([collection, team]),
    team: collection === undefined ? team : undefined,
    has: inScope(team, collections)
  }
}

function ofUser(
  user: string,
  collection: string | undefined,
  model: Model | undefined,
  withOwnEntries: boolean
): Selection {
  const scope = userGroup(user)
  const isPrivate = inScope(
    scope,
    collection === undefined
      ? (model?.privateCollections ?? failWithoutRules('user'))
      : [collection]
  )
  const isShared = (list: string): boolean =>
    collection === undefined ? !list.startsWith('@') : isUnder(collection, list)
  return {
    text: `the user ${user}`,
    list: collection && listOfParts([collection, scope]),
    has: withOwnEntries ? isShared : isPrivate,
    hasEntry: (list, id) => isPrivate(list) || authorOf(id) === user
  }
}

function failWithoutRules(flag: string): never {
  throw usageError(
    `--${flag} needs to know which collections are meant. Give a --model that exports the rules of defineTeams, or name one with --collection.`
  )
}

/**
 * True if the selection has this key. A shared document's *log*, the list of its edits, is selected
 * together with the document's key. That may be a plain key like `notes:7/readme`, which counts as
 * part of the list `notes:7`, as it does for a grant.
 */
export function isSelected({ has, hasEntry }: Selection, key: Uint8Array): boolean {
  const [list, id = ''] = listAndIdOf(key)
  return list !== undefined && has(list) && hasEntry?.(list, id) !== false
}

/** The list and the id of a key, or of the document that it is an edit of. */
export function listAndIdOf(key: Uint8Array): readonly (string | undefined)[] {
  const owner = documentOf(key) ?? key
  return partsOf(owner)?.map(decodeUtf8) ?? decodeUtf8(owner)?.split('/', 1) ?? []
}

/** Makes up the key of an item of this list, for a function that takes a key and not a list. */
export const someKeyOf = (list: string): Uint8Array => itemKey(utf8(list), Uint8Array.of(0))

/** The selected lists that the cluster has now, with the logs of their documents. */
export async function* selectedLists(
  access: Access,
  selection: Pick<Selection, 'has'>,
  signal: AbortSignal
): AsyncIterable<string> {
  let after: string | undefined
  do {
    const { names, next, isWhole } = await access.lists(after, signal)
    if (!isWhole) throw await unlistedError(access)
    // An address list is the library's own, with the forwarding addresses of moved entries.
    yield* names.filter(
      name => !isAddressList(name) && selection.has(listAndIdOf(someKeyOf(name))[0] ?? '')
    )
    after = next
  } while (after !== undefined)
}

/** Only servers are asked for the names of the lists, and a group of phones has none. */
async function unlistedError(access: Access): Promise<StoreError> {
  const members = await access.members()
  if (members.some(({ durable, status }) => durable && status === 'up')) return ownersAwayError()
  return new StoreError(
    'ERR_NOT_KNOWN_YET',
    `Only a server can name the lists, and these members have none. ${alwaysOnCopyRemedy}`
  )
}

/**
 * The error for data whose owners are away. The asked peer's own copies would not do: they may be
 * old, or only a part.
 */
export const ownersAwayError = (): StoreError =>
  new StoreError('ERR_NOT_KNOWN_YET', 'The owners of some of this data do not answer.')
