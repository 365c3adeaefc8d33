/**
 * Gives the compiler's view of the sources. Packages are not read, which saves seconds: their types
 * count as unknown.
 */
import { dirname, join } from 'node:path'
import ts from 'typescript'

const options: ts.CompilerOptions = {
  module: ts.ModuleKind.ESNext,
  jsx: ts.JsxEmit.Preserve,
  allowImportingTsExtensions: true,
  strict: true,
  noEmit: true,
  lib: ['lib.es2024.d.ts', 'lib.esnext.disposable.d.ts', 'lib.dom.d.ts'],
  types: []
}

const parsed = new Map<string, ts.SourceFile | undefined>()

/** A program of the files `roots`. `texts` has the content of those that are not on the disk. */
export function compile(
  roots: readonly string[],
  texts: ReadonlyMap<string, string> = new Map()
): ts.Program {
  const host = ts.createCompilerHost(options, true)
  return ts.createProgram(roots, options, {
    ...host,
    getSourceFile: (path, version) => {
      const text = texts.get(path)
      if (text !== undefined) return ts.createSourceFile(path, text, version, true)
      if (!parsed.has(path)) parsed.set(path, host.getSourceFile(path, version))
      return parsed.get(path)
    },
    resolveModuleNameLiterals: (specifiers, from) =>
      specifiers.map(({ text }) => ({
        resolvedModule: text.startsWith('.')
          ? {
              resolvedFileName: join(dirname(from), text),
              extension: ts.Extension.Ts,
              resolvedUsingTsExtension: true
            }
          : undefined
      }))
  })
}
