/** Tables of the options, results and events, made from the public types and their comments. */
import ts from 'typescript'
import { allMembersOf, meaningOf, nameOf, ownMembersOf, tagOf } from './declarations.ts'
import { code, table, typeOnOneLine } from './markdown.ts'

/** An option with the tag `@hidden` is accepted and has no effect, so nobody needs to look it up. */
export const shownOptionsOf = (type: string): readonly ts.TypeElement[] =>
  allMembersOf(type).filter(option => tagOf(option, 'hidden') === undefined)

export function optionsTable(type: string): string {
  return table(
    ['option', 'default', 'means'],
    shownOptionsOf(type).map(option => [code(nameOf(option)), defaultOf(option), meaningOf(option)])
  )
}

/** The calls that take the options of each type. */
const requestOptions = {
  RequestOptions: 'all',
  GetOptions: '`get`, `range`, `update`',
  RangeOptions: '`range`',
  WriteOptions: '`put`, `update`, `delete`',
  PutOptions: '`put`, `update`',
  DeleteOptions: '`delete`'
}

export function requestOptionsTable(): string {
  return table(
    ['option', 'of', 'default', 'means'],
    Object.entries(requestOptions).flatMap(([type, calls]) =>
      ownMembersOf(type).map(option => [
        code(nameOf(option)),
        calls,
        defaultOf(option),
        meaningOf(option)
      ])
    )
  )
}

/**
 * Leaves out the fields that `type` shares with `explained`, a type that has a table of its own.
 */
export function fieldsTable(type: string, explained: string): string {
  const shared = explained === '' ? [] : allMembersOf(explained)
  return table(
    ['field', 'means'],
    allMembersOf(type)
      .filter(field => !shared.includes(field))
      .map(field => [code(nameOf(field)), meaningOf(field)])
  )
}

export function eventsTable(): string {
  const detailOf = (event: ts.PropertySignature): string =>
    typeOnOneLine(event.type?.getText() ?? '').replace(/\breadonly /g, '')
  return table(
    ['event', '`detail`', 'means'],
    ownMembersOf('PeerEvents')
      .filter(ts.isPropertySignature)
      .map(event => [code(nameOf(event)), code(detailOf(event)), meaningOf(event)])
  )
}

function defaultOf(option: ts.TypeElement): string {
  return tagOf(option, 'default') ?? (option.questionToken === undefined ? 'required' : 'none')
}
