/** Reads the type declarations of built packages with the compiler. */
import { readFileSync } from 'node:fs'
import { basename, join, relative } from 'node:path'
import ts from 'typescript'
import { resolved } from './type-flows.ts'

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

/** A declaration, and where a program can import it. */
export interface Export {
  readonly file: string
  readonly name: string
  readonly symbol: ts.Symbol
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
  readonly checker: ts.TypeChecker
  readonly #program: ts.Program
  readonly #files = new Map<string, readonly string[]>()
  readonly #exports = new Map<string, ReadonlyMap<string, ts.Symbol>>()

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
    this.checker = this.#program.getTypeChecker()
  }

  /**
   * The exports of each entry, and the members of each exported type. Those are also all options,
   * fields of results and events.
   */
  names(folder: string): Names {
    const found: Record<string, readonly string[]> = {}
    for (const entry of entriesOf(folder)) {
      const exports = this.#exportsOf(entry.file)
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

  /** Each export of an entry of the old package, with its namesake in the same entry of the new. */
  sharedExports(oldFolder: string, folder: string): readonly (readonly [Export, Export])[] {
    const entries = entriesOf(folder)
    return entriesOf(oldFolder).flatMap(old => {
      const entry = entries.find(
        ({ specifier, platform }) => specifier === old.specifier && platform === old.platform
      )
      if (entry === undefined) return []
      return [...this.#exportsOf(old.file).keys()].flatMap(name =>
        this.#pairOf(name, old.file, entry.file)
      )
    })
  }

  /** The same for a declaration that no entry exports. It may have moved to another file. */
  sharedInside(
    { name, declarations }: ts.Symbol,
    oldFolder: string,
    folder: string
  ): readonly (readonly [Export, Export])[] {
    const oldFile = declarations?.[0]?.getSourceFile().fileName ?? ''
    const files = this.#filesIn(join(folder, 'dist')).filter(file =>
      this.#exportsOf(file).has(name)
    )
    const samePlace = join(folder, relative(oldFolder, oldFile))
    const moved = files.find(file => basename(file) === basename(oldFile))
    const file = files.includes(samePlace) ? samePlace : (moved ?? files[0])
    return file === undefined ? [] : this.#pairOf(name, oldFile, file)
  }

  #filesIn(folder: string): readonly string[] {
    const files =
      this.#files.get(folder) ??
      this.#program
        .getSourceFiles()
        .map(({ fileName }) => fileName)
        .filter(file => file.startsWith(folder))
    this.#files.set(folder, files)
    return files
  }

  #pairOf(name: string, oldFile: string, file: string): readonly (readonly [Export, Export])[] {
    const [old, now] = [this.#exportsOf(oldFile).get(name), this.#exportsOf(file).get(name)]
    if (old === undefined || now === undefined) return []
    return [
      [
        { file: oldFile, name, symbol: old },
        { file, name, symbol: now }
      ]
    ]
  }

  #exportsOf(file: string): ReadonlyMap<string, ts.Symbol> {
    const known = this.#exports.get(file)
    if (known !== undefined) return known
    const source = this.#program.getSourceFile(file)
    const module = source && this.checker.getSymbolAtLocation(source)
    if (module === undefined) throw new Error(`${file} is missing or exports nothing`)
    const exports = new Map(
      this.checker.getExportsOfModule(module).map(each => [each.name, resolved(this.checker, each)])
    )
    this.#exports.set(file, exports)
    return exports
  }

  #membersOf(symbol: ts.Symbol): readonly string[] {
    if (symbol.flags & ts.SymbolFlags.ValueModule)
      return this.checker.getExportsOfModule(symbol).map(({ name }) => name)
    if (!(symbol.flags & ts.SymbolFlags.Type)) return []
    const type = this.checker.getDeclaredTypeOfSymbol(symbol)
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
