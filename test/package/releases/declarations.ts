/** Reads the type declarations of built packages with the compiler. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { brokenSignatures } from './signatures.ts'

/** Lists of names under headings. */
export type Names = Readonly<Record<string, readonly string[]>>

type Platform = 'node' | 'browser'
type Target = string | { readonly [condition: string]: Target }

interface Entry {
  /** What a program imports, such as `dynamesh/core`. */
  readonly specifier: string
  readonly platform: Platform
  readonly file: string
}

export const sortedNames = (names: readonly string[]): readonly string[] =>
  [...new Set(names)].toSorted()

/**
 * Every export of the package in `folder`, once for each platform, with the file of its
 * declarations.
 */
export function entriesOf(folder: string): readonly Entry[] {
  const { exports } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as {
    exports: Record<string, Target>
  }
  const fileOf = (target: Target, platform: Platform): string => {
    if (typeof target === 'string') return join(folder, target)
    return fileOf(
      Object.entries(target).find(([condition]) =>
        ['types', platform, 'default'].includes(condition)
      )?.[1] ?? '',
      platform
    )
  }
  // The carried libraries are exported for the package's own imports, and promise nothing.
  const modules = Object.entries(exports).filter(
    ([path]) => !path.endsWith('.json') && !path.startsWith('./carried/')
  )
  return (['node', 'browser'] as const).flatMap(platform =>
    modules.map(([path, target]) => ({
      specifier: `dynamesh${path.slice(1)}`,
      platform,
      file: fileOf(target, platform)
    }))
  )
}

/** One compilation for all the packages, so that they share the types of the language. */
export class Declarations {
  readonly #program: ts.Program
  readonly #checker: ts.TypeChecker

  constructor(folders: readonly string[]) {
    const files = folders.flatMap(folder => entriesOf(folder).map(({ file }) => file))
    const options = {
      target: ts.ScriptTarget.ESNext,
      module: ts.ModuleKind.Preserve,
      strict: true,
      skipLibCheck: true,
      types: []
    }
    this.#program = ts.createProgram(files, options)
    this.#checker = this.#program.getTypeChecker()
  }

  /**
   * The exports of each entry, and the members of each exported type. Those are also all options,
   * fields of results and events.
   */
  names(folder: string): Names {
    const found: Record<string, readonly string[]> = {}
    for (const entry of entriesOf(folder)) {
      const exports = this.#exportsOf(entry)
      found[`declared exports of ${entry.specifier} (${entry.platform})`] = sortedNames([
        ...exports.keys()
      ])
      for (const [name, symbol] of entry.platform === 'node' ? exports : []) {
        const members = this.#membersOf(symbol)
        if (members.length > 0)
          found[`members of ${name} in ${entry.specifier}`] = sortedNames(members)
      }
    }
    return found
  }

  /**
   * The changes from one package to the other that stop a program from compiling. An export that is
   * gone is left to {@link names}.
   */
  brokenSignatures(oldFolder: string, folder: string): readonly string[] {
    const entries = entriesOf(folder)
    const pairs = entriesOf(oldFolder).flatMap(oldEntry => {
      const entry = entries.find(
        ({ specifier, platform }) =>
          specifier === oldEntry.specifier && platform === oldEntry.platform
      )
      const exports = entry && this.#exportsOf(entry)
      return [...this.#exportsOf(oldEntry)].flatMap(([name, old]) => {
        const now = exports?.get(name)
        return now === undefined ? [] : [{ old, now }]
      })
    })
    return brokenSignatures(this.#checker, pairs)
  }

  #exportsOf({ file }: Entry): ReadonlyMap<string, ts.Symbol> {
    const source = this.#program.getSourceFile(file)
    const module = source && this.#checker.getSymbolAtLocation(source)
    if (module === undefined) throw new Error(`${file} is missing or exports nothing`)
    const resolved = (symbol: ts.Symbol): ts.Symbol =>
      symbol.flags & ts.SymbolFlags.Alias ? this.#checker.getAliasedSymbol(symbol) : symbol
    return new Map(
      this.#checker.getExportsOfModule(module).map(symbol => [symbol.name, resolved(symbol)])
    )
  }

  #membersOf(symbol: ts.Symbol): readonly string[] {
    if (symbol.flags & ts.SymbolFlags.ValueModule)
      return this.#checker.getExportsOfModule(symbol).map(({ name }) => name)
    if (!(symbol.flags & ts.SymbolFlags.Type)) return []
    const type = this.#checker.getDeclaredTypeOfSymbol(symbol)
    if (type.isUnion())
      return type.types.flatMap(part => (part.isStringLiteral() ? [part.value] : []))
    // The members of a text, an array or bytes are those of the language.
    if (
      !(type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection)) ||
      type.getProperty('length') !== undefined
    )
      return []
    return type.getProperties().flatMap(({ name }) => (/^(#|__)/.test(name) ? [] : [name]))
  }
}
