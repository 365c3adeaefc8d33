/** The package exports only values that the reference explains, and each name means one thing. */
import { join } from 'node:path'
import ts from 'typescript'
import { expect, test } from 'vitest'
import { projectFiles, projectFolder, readText } from '../setup/project.ts'
import { compile } from './reference/compile.ts'

interface Export {
  readonly name: string
  /** The file in `src/entry/`, without its ending. */
  readonly entry: string
  /** The declaration, to which a re-export is followed. */
  readonly symbol: ts.Symbol
  /** False for a type, and for a class of which only the type is exported. */
  readonly isValue: boolean
}

function allExports(): readonly Export[] {
  const files = readText('package.json').matchAll(/(?<="default": "\.\/dist\/entry\/)[\w-]+/g)
  const entries = [...new Set([...files].map(([entry]) => entry))]
  const pathOf = (entry: string): string => join(projectFolder, 'src', 'entry', `${entry}.ts`)
  const program = compile(entries.map(pathOf))
  const checker = program.getTypeChecker()
  return entries.flatMap(entry => {
    const file = program.getSourceFile(pathOf(entry))
    const module = file && checker.getSymbolAtLocation(file)
    if (module === undefined) throw new Error(`there is no module src/entry/${entry}.ts`)
    const values = new Set(
      checker
        .getTypeOfSymbol(module)
        .getProperties()
        .map(({ name }) => name)
    )
    return checker.getExportsOfModule(module).map(each => ({
      name: each.name,
      entry,
      symbol: (each.flags & ts.SymbolFlags.Alias) === 0 ? each : checker.getAliasedSymbol(each),
      isValue: values.has(each.name)
    }))
  })
}

const exported = allExports()

test('the reference explains each value that the package exports', () => {
  const reference = [...projectFiles('docs/reference/calls/*.md'), 'docs/reference/data-types.md']
    .map(readText)
    .join('\n')
  const firstCells = reference.match(/^\|[^|]*/gm)?.join('\n') ?? ''
  const simulatorPage = readText('src/simulation/README.md')
  const isExplained = ({ name, entry, symbol }: Export): boolean => {
    if (entry === 'simulation') return new RegExp(`\`${name}\\b`).test(simulatorPage)
    if (reference.includes(`### \`${name}\`\n`)) return true
    // A function needs a section of its own. For a constant, a row of a table is enough.
    return (symbol.flags & ts.SymbolFlags.Variable) !== 0 && firstCells.includes(`\`${name}\``)
  }
  const values = exported.filter(({ isValue }) => isValue)
  expect(values.map(({ name }) => name)).toContain('createPeer')
  expect(
    values.filter(value => !isExplained(value)).map(({ name, entry }) => `${name} of ${entry}`),
    'explain it in docs/reference/calls/, or do not export it'
  ).toEqual([])
})

/** Each of these entries is another entry for another platform, with its own `createPeer` or `openFiles`. */
const variantOf: Readonly<Record<string, string>> = {
  browser: 'nodejs',
  'browser-split': 'nodejs',
  server: 'nodejs',
  'nodejs-files': 'files'
}

test('no exported name means two different things', () => {
  const familyOf = ({ entry }: Export): string => variantOf[entry] ?? entry
  const clashes = exported.filter(a =>
    exported.some(b => a.name === b.name && a.symbol !== b.symbol && familyOf(a) !== familyOf(b))
  )
  expect(
    clashes.map(({ name, entry }) => `${name} of ${entry}`),
    "rename one of them, so that an editor's automatic import finds the right one"
  ).toEqual([])
})
