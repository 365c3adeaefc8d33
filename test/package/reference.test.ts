/**
 * The reference agrees with the sources, leaves nothing without a meaning, and has examples that
 * compile.
 */
import { join } from 'node:path'
import ts from 'typescript'
import { expect, test } from 'vitest'
import { allCommands } from '../../src/cli/program.ts'
import { errorCodes } from '../../src/dynamo/core/errors.ts'
import * as limits from '../../src/dynamo/core/limits.ts'
import { PEER_OPTIONS } from '../../src/store/engine/input/options.ts'
import { projectFiles, projectFolder, readText } from '../setup/project.ts'
import { compile } from './reference/compile.ts'
import {
  entries,
  allMembersOf,
  exportsOf,
  meaningOf,
  type Module,
  nameOf,
  requiredTagOf
} from './reference/declarations.ts'
import { referencePages, regenerated } from './reference/generated-parts.ts'
import { allLimitsTable, shownLimits } from './reference/limit-tables.ts'
import { shownOptionsOf } from './reference/option-tables.ts'

test.each(referencePages)('%s says what the sources say', page => {
  expect(readText(page), 'run npm run tables').toBe(regenerated(readText(page)))
})

test('every call, option, event, error code and command is in the reference, and every limit has a meaning', async () => {
  const missing = (page: string, texts: readonly string[]): readonly string[] => {
    const written = projectFiles(`docs/reference/${page}.md`).map(readText).join('\n')
    expect(texts.length).toBeGreaterThan(10)
    return texts.filter(text => !written.includes(text))
  }
  const methodsOf = (type: string): readonly string[] =>
    allMembersOf(type).filter(ts.isMethodSignature).map(nameOf)
  const rowsOf = (names: readonly string[]): readonly string[] =>
    names.map(name => `| \`${name}\` |`)
  const calls = ['Peer', 'DataTypeCollection', 'Groups', 'People']
    .flatMap(methodsOf)
    .map(name => `${name}(`)
  const allLimits = allLimitsTable()
  const codes = errorCodes().map(({ code }) => `### ${code}\n`)
  const commands = (await allCommands()).map(({ name }) => `### dynamesh ${name}\n`)
  expect(
    [
      ...missing('calls/*', [...calls, 'createPeer(', 'peer.forget(', 'useEntries(', 'syncDoc(']),
      ...missing('options', rowsOf(shownOptionsOf('PeerOptions').map(nameOf))),
      ...missing('events', rowsOf(allMembersOf('PeerEvents').map(nameOf))),
      ...missing('errors', codes),
      ...missing('limits', rowsOf(shownLimits)),
      ...rowsOf(Object.keys(limits)).filter(row => !allLimits.includes(row)),
      ...missing('command-line', commands)
    ],
    'run npm run tables; docs/contributing.md says what each needs in the sources'
  ).toEqual([])
})

test('createPeer accepts every option that the reference lists', () => {
  const accepted = new Set<string>(PEER_OPTIONS)
  expect(
    allMembersOf('PeerOptions')
      .map(nameOf)
      .filter(name => !accepted.has(name)),
    'add it to PEER_OPTIONS in src/store/engine/input/options.ts'
  ).toEqual([])
})

test('a declaration without a meaning, or an error code without a remedy, stops the reference from being made', () => {
  const text =
    "interface Table {\n  ERR_SILENT: 'Some'\n  /** It broke. */\n  ERR_HOPELESS: 'Some'\n}"
  const { statements } = ts.createSourceFile('table.ts', text, ts.ScriptTarget.Latest, true)
  const members = statements.filter(ts.isInterfaceDeclaration).flatMap(table => [...table.members])
  expect(() => members.map(meaningOf)).toThrow('ERR_SILENT in table.ts needs a comment')
  expect(members.slice(1).map(meaningOf)).toEqual(['It broke.'])
  expect(() => members.slice(1).map(member => requiredTagOf(member, 'remedy'))).toThrow(
    'ERR_HOPELESS in table.ts needs the tag @remedy'
  )
})

/** What the one-line examples take for granted. */
const surroundings = `
  import type { CodecCollection, CollectionOptions, Context, DataTypeCollection, Peer, Presence } from './entry/nodejs.ts'
  declare const peer: Peer, other: Peer, lost: Peer, context: Context, room: Presence<{ typing: boolean }>
  declare const items: DataTypeCollection<{ title: string; done: boolean }>, likes: DataTypeCollection<number>
  declare const carts: CodecCollection<string[]>
  declare const join: string, secret: string, typing: boolean, key: Uint8Array, error: unknown, form: { context: string; value: string }
  declare const options: CollectionOptions<number>, doc: never, z: { enum(values: string[]): undefined }
  declare const render: (value: unknown) => void, listener: () => void
  import type { Place } from './entry/order.ts'
  declare function createCollection(options: object): unknown
  declare const cards: DataTypeCollection<{ place: Place }>, entries: { id: string; value: { place: Place } }[]
  declare const files: import('./entry/files.ts').Files, photo: import('./entry/files.ts').FileReference
  declare const handle: import('./entry/files-server.ts').FilesHandler
  declare const mesh: import('./entry/server.ts').AppServer, createServer: typeof import('node:http').createServer
  declare const rules: import('./entry/teams.ts').TeamRules, team: import('./entry/teams.ts').Team, teams: import('./entry/teams.ts').Teams
  declare const teamServer: import('./entry/teams-server.ts').TeamServer, app: import('./entry/testing.ts').TestApp
  declare const erasing: import('./entry/server.ts').ErasingTools, sessions: import('./entry/session-server.ts').SessionHandler
  declare const model: import('./entry/teams.ts').Model<{ jobs: typeof items; settings: DataTypeCollection<string> }, 'boss', 'settings', never>
  declare const jobs: import('./entry/teams.ts').Asking<{ title: string; status: string }>
  declare const job: import('./entry/server.ts').RunningJob
  declare const groups: import('./entry/groups.ts').GroupsWithPeople & { files: import('./entry/groups-files.ts').GroupFilesCalls } & { notifications: import('./entry/groups-notifications.ts').Notifications } & { history: import('./entry/groups-history.ts').GroupHistoryCalls }, group: import('./entry/groups.ts').Group
  import { people } from './entry/groups-people.ts'
  import { history } from './entry/groups-history.ts'
  import { notifications } from './entry/groups-notifications.ts'
  declare const log: DataTypeCollection<{ kind: string; at: number; title: string; note: string; photo: typeof photo }>, logOf: (peer: Peer) => typeof log, typed: string
  declare const byTime: import('./entry/indexes.ts').Index<unknown, [string, number]>, notes: import('./entry/indexes.ts').Search<unknown>
  declare const clock: import('./entry/core.ts').CausalContext, dot: import('./entry/core.ts').Dot, stored: import('./entry/core.ts').StoredRecord, members: import('./entry/core.ts').RingMember[]
  declare function test(name: string, run: () => Promise<void>): void
  declare function retry(): void
  declare const part: import('./entry/nodejs.ts').DevicePart, session: import('./entry/session.ts').Session
  import type { ActionDefinition, ActionDefinitions, Actions, ActionServer, ActionsOperator, Applying, Deciding } from './entry/actions.ts'
  declare const actions: Actions, server: ActionServer, operator: ActionsOperator, deciding: Deciding, applying: Applying, definitions: ActionDefinitions
  declare const schema: { '~standard': { version: 1; vendor: string; validate(value: unknown): { value: string }; types: { input: string; output: string } } }, derivation: import('./entry/derive.ts').Derivation
  declare function writeFile(path: string, text: string, options?: object): Promise<void>
  declare global { namespace JSX { interface IntrinsicElements { output: object; main: object } } }
`

test('the examples of the calls and data types compile', () => {
  const examples = referencePages.flatMap(page =>
    [...readText(page).matchAll(/^```tsx\n([\s\S]*?)^```$/gm)].map(([, text = '']) => text)
  )
  expect(examples.length).toBeGreaterThan(50)
  const imported = new Map<string, Module>()
  for (const module of entries)
    for (const [name, { flags }] of exportsOf(module))
      if ((flags & ts.SymbolFlags.Function) !== 0) imported.set(name, module)
  const text = [
    ...[...imported].map(([name, module]) => `import { ${name} } from './${module}.ts'`),
    surroundings,
    ...examples.map(example => `{\n${example}}`)
  ].join('\n')
  const path = join(projectFolder, 'src', 'examples.tsx')
  const program = compile([path], new Map([[path, text]]))
  const file = program.getSourceFile(path)
  const problems = [
    ...program.getSyntacticDiagnostics(file),
    ...program.getSemanticDiagnostics(file)
  ]
  const lineAt = (start = 0): string => text.slice(start).split('\n', 1).join()
  expect(
    problems.map(
      ({ start, messageText }) =>
        `${lineAt(start)}: ${ts.flattenDiagnosticMessageText(messageText, ' ')}`
    )
  ).toEqual([])
})
