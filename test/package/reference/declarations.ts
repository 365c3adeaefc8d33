/**
 * Finds declarations in the sources through the compiler, so that moving a type changes nothing
 * here, and reads their comments.
 */
import { join } from 'node:path'
import ts from 'typescript'
import { projectFolder } from '../../setup/project.ts'
import { compile } from './compile.ts'
import { oneLine, paragraphs } from './markdown.ts'

export const entries = [
  'entry/browser-split',
  'entry/nodejs',
  'entry/server',
  'entry/react',
  'entry/yjs',
  'entry/yjs-react',
  'entry/files',
  'entry/files-react',
  'entry/files-server',
  'entry/session',
  'entry/session-react',
  'entry/session-server',
  'entry/teams',
  'entry/teams-react',
  'entry/teams-server',
  'entry/groups',
  'entry/groups-people',
  'entry/groups-files',
  'entry/groups-history',
  'entry/groups-notifications',
  'entry/groups-service-worker',
  'entry/groups-react',
  'entry/groups-dialogs',
  'entry/rendered',
  'entry/agree',
  'entry/actions',
  'entry/derive',
  'entry/indexes',
  'entry/indexes-react',
  'entry/order',
  'entry/better-auth',
  'entry/tanstack',
  'entry/http',
  'entry/relay',
  'entry/relay-cloudflare',
  'entry/testing',
  'entry/core',
  'entry/inspect',
  'entry/conformance'
] as const

/** The modules below `src/` whose exports the reference describes. */
const modules = [
  ...entries,
  'dynamo/core/error-table',
  'dynamo/core/limits',
  'dynamo/core/members/ticket',
  'store/engine/input/secret'
] as const
export type Module = (typeof modules)[number]

const pathOf = (module: Module): string => join(projectFolder, 'src', `${module}.ts`)

const program = compile(modules.map(pathOf))
const checker = program.getTypeChecker()

/**
 * What a module exports, in the order of the sources. A re-export is followed to where it is
 * declared.
 */
export function exportsOf(module: Module): ReadonlyMap<string, ts.Symbol> {
  const file = program.getSourceFile(pathOf(module))
  const symbol = file === undefined ? undefined : checker.getSymbolAtLocation(file)
  if (symbol === undefined) throw new Error(`there is no module src/${module}.ts`)
  const declared = (each: ts.Symbol): ts.Symbol =>
    (each.flags & ts.SymbolFlags.Alias) === 0 ? each : checker.getAliasedSymbol(each)
  return new Map(checker.getExportsOfModule(symbol).map(each => [each.name, declared(each)]))
}

export const declarationsOf = (symbol: ts.Symbol): readonly ts.Declaration[] =>
  symbol.declarations ?? []

/** The export of this name. `exports.test.ts` makes sure that a name means one thing. */
function exported(name: string): ts.Symbol {
  const [symbol] = modules.flatMap(module => exportsOf(module).get(name) ?? [])
  if (symbol === undefined) throw new Error(`no module of the reference exports ${name}`)
  return symbol
}

/** The members that an interface declares itself. */
export function ownMembersOf(name: string): readonly ts.TypeElement[] {
  return declarationsOf(exported(name))
    .filter(ts.isInterfaceDeclaration)
    .flatMap(({ members }) => [...members])
}

/**
 * The members of an interface, with those that it inherits from other interfaces of the sources.
 */
export function allMembersOf(name: string): readonly ts.TypeElement[] {
  const type = checker.getDeclaredTypeOfSymbol(exported(name))
  const inherited = type.getProperties().flatMap(declarationsOf).filter(ts.isTypeElement)
  const isOurs = (member: ts.Node): boolean =>
    !member.getSourceFile().fileName.includes('/node_modules/')
  return [...new Set([...ownMembersOf(name), ...inherited.filter(isOurs)])]
}

export function nameOf(declaration: ts.Declaration): string {
  const name = ts.getNameOfDeclaration(declaration)
  return name === undefined ? '' : ts.isStringLiteral(name) ? name.text : name.getText()
}

/**
 * The comment of a declaration, in paragraphs. A declaration without one is an error, so that the
 * reference has no blanks.
 */
export function meaningOf(declaration: ts.Declaration): string {
  const comments = ts.getJSDocCommentsAndTags(declaration).filter(ts.isJSDoc)
  const meaning = textOf(comments.at(-1)?.comment)
  if (meaning === '') throw lacking(declaration, 'a comment that says what it means')
  return meaning
}

/** The text after a tag such as `@default`, or `undefined` if the comment has no such tag. */
export function tagOf(declaration: ts.Declaration, name: string): string | undefined {
  const tag = ts.getJSDocTags(declaration).find(({ tagName }) => tagName.text === name)
  return tag === undefined ? undefined : textOf(tag.comment)
}

/** Like {@link tagOf}, for a tag that must be there. */
export function requiredTagOf(declaration: ts.Declaration, name: string): string {
  const text = tagOf(declaration, name) ?? ''
  if (text === '') throw lacking(declaration, `the tag @${name}`)
  return text
}

function lacking(declaration: ts.Declaration, what: string): Error {
  return new Error(
    `${nameOf(declaration)} in ${declaration.getSourceFile().fileName} needs ${what}`
  )
}

function textOf(comment: string | ts.NodeArray<ts.JSDocComment> | undefined): string {
  const text = (ts.getTextOfJSDocComment(comment) ?? '').replace(/\{@link ([^}]+?) ?\}/g, '`$1`')
  return paragraphs(text.split(/\n\s*\n/).map(oneLine))
}
