/**
 * Finds the changes of types that stop a program of a release from compiling. The compiler is the
 * judge: it gets a program that uses every declaration of the release (`uses.ts`), and a break is a
 * line that compiles with the release, and not with today's package.
 *
 * It would not do to assign today's exports to the old ones. The brands and private fields of two
 * copies never match, a new error code would break every type that mentions an error, and nothing
 * would try a call, or `map`.
 */
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { run, tool } from '../../setup/installed.ts'
import type { Declarations, Export } from './declarations.ts'
import { writeFiles } from './programs.ts'
import { TypeText } from './type-text.ts'
import { usesOf, type Use } from './uses.ts'

/** The folders of two packages. Each must be called `dynamesh`. */
export type Packages = readonly [old: string, now: string]

interface Program {
  readonly imports: readonly string[]
  readonly uses: readonly Use[]
}

/** One program, with the imports for each of the two packages. */
interface Comparison {
  readonly imports: { readonly old: readonly string[]; readonly now: readonly string[] }
  readonly uses: readonly Use[]
}

const compilerOptions = {
  target: 'esnext',
  module: 'preserve',
  moduleDetection: 'force',
  strict: true,
  exactOptionalPropertyTypes: true,
  skipLibCheck: true,
  noEmit: true,
  types: []
}

const importOf = ({ file, name }: Export, alias: string): string =>
  `import type { ${name} as ${alias} } from ${JSON.stringify(file.replace(/\.d\.ts$/, '.js'))};`

/** Stands in for a type that today's package has under no name, and that no program could name. */
function copyOf(symbol: ts.Symbol, text: TypeText): string {
  const [node] = symbol.declarations ?? []
  const name = text.nameOf(symbol)
  if (node !== undefined && ts.isInterfaceDeclaration(node))
    return `type ${name}${text.typeParameters(node.typeParameters)} = ${text.spelledOut(node, 'input')};`
  if (node !== undefined && ts.isTypeAliasDeclaration(node))
    return `type ${name}${text.typeParameters(node.typeParameters)} = ${text.of(node.type, 'input')};`
  return ''
}

function comparisonOf(declarations: Declarations, [old, now]: Packages): Comparison {
  const { checker } = declarations
  const pairs = new Map<ts.Symbol, readonly (readonly [Export, Export])[]>()
  for (const pair of declarations.sharedExports(old, now))
    pairs.set(pair[0].symbol, [...(pairs.get(pair[0].symbol) ?? []), pair])
  const exported = new Set(pairs.keys())
  const text = new TypeText(checker, exported)
  // Two entries may have shared a declaration, and have one each today.
  const pairsOf = (symbol: ts.Symbol): readonly (readonly [Export, Export])[] => [
    ...new Map(
      (pairs.get(symbol) ?? declarations.sharedInside(symbol, old, now)).map(pair => [
        pair[1].symbol,
        pair
      ])
    ).values()
  ]
  const aliasOf = (symbol: ts.Symbol, at: number): string => text.nameOf(symbol) + '$'.repeat(at)
  const uses = usesOf(checker, text, exported, symbol =>
    pairsOf(symbol).map((_, at) => aliasOf(symbol, at))
  )
  const imports: { old: string[]; now: string[] } = { old: [], now: [] }
  // A copy may mention further names, which this loop then meets too.
  for (const symbol of text.names.keys()) {
    for (const [at, [before, after]] of pairsOf(symbol).entries()) {
      imports.old.push(importOf(before, aliasOf(symbol, at)))
      imports.now.push(importOf(after, aliasOf(symbol, at)))
    }
    if (pairsOf(symbol).length > 0) continue
    for (const lines of [imports.old, imports.now]) lines.push(copyOf(symbol, text))
  }
  return { imports, uses }
}

/** For each program, the compiler's first objection to each use that has one. */
function objections(
  workspace: string,
  programs: readonly Program[]
): readonly ReadonlyMap<Use, string>[] {
  const project = mkdtempSync(join(workspace, 'uses-'))
  // The first line must fail. After a mistake of syntax the compiler looks at no types at all.
  const sources = programs.map(({ imports, uses }, at): [string, string] => [
    `${at}.ts`,
    ['const checked: never = 0;', ...uses.map(({ code }) => code), ...imports].join('\n')
  ])
  writeFiles(project, {
    ...Object.fromEntries(sources),
    'tsconfig.json': JSON.stringify({ compilerOptions })
  })
  const { stdout, stderr } = run(project, tool('tsc'), ['--pretty', 'false', '--checkers', '1'])
  const errors = [...stdout.matchAll(/^(\d+)\.ts\((\d+),\d+\): error TS\d+: (.*(?:\n .*)*)/gm)]
  return programs.map(({ uses }, at) => {
    const own = errors.filter(([, file]) => Number(file) === at)
    if (own[0]?.[2] !== '1')
      throw new Error(`the compiler has checked no types:\n${stdout}${stderr}`)
    return new Map(
      own.toReversed().flatMap(([, , line, message = '']) => {
        const use = uses[Number(line) - 2]
        return use === undefined ? [] : [[use, message.split('\n').at(-1)?.trim() ?? '']]
      })
    )
  })
}

/**
 * For each pair of packages, a sentence for each use that no longer compiles. An export that is gone
 * is left to the check of names.
 */
export function brokenSignatures(
  workspace: string,
  declarations: Declarations,
  pairs: readonly Packages[]
): readonly (readonly string[])[] {
  const comparisons = pairs.map(pair => comparisonOf(declarations, pair))
  const today = objections(
    workspace,
    comparisons.map(({ imports, uses }) => ({ imports: imports.now, uses }))
  )
  const before = objections(
    workspace,
    comparisons.map(({ imports }, at) => ({
      imports: imports.old,
      uses: [...(today[at]?.keys() ?? [])]
    }))
  )
  return today.map((found, at) => {
    const broken = [...found].filter(([use]) => before[at]?.has(use) === false)
    return [...new Set(broken.map(([{ title }, message]) => `${title}: ${message}`))].toSorted()
  })
}
