/**
 * Makes Next.js include the native LevelDB engine in an app's build.
 *
 * With `output: 'standalone'`, Next.js copies only the files that it finds by static analysis
 * (*tracing*), and it does not follow the import of the engine. Inside a package, it traces a
 * folder only if the code joins `__dirname` with a literal path. So this file spells out the paths
 * from `dist/` to the engine, and to each package that the engine requires.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'

/**
 * Names the engine's files for Next.js's tracer. It has no effect at run time, and is only called
 * so that the bundler keeps it.
 */
export function nameEngineFiles(): void {
  try {
    existsSync(join(__dirname, '../../../package.json'))
    existsSync(join(__dirname, '../../carried/classic-level'))
    existsSync(join(__dirname, '../../../../abstract-level'))
    existsSync(join(__dirname, '../../../../level-supports'))
    existsSync(join(__dirname, '../../../../level-transcoder'))
    existsSync(join(__dirname, '../../../../maybe-combine-errors'))
    existsSync(join(__dirname, '../../../../module-error'))
    existsSync(join(__dirname, '../../../../node-gyp-build'))
  } catch {
    // Outside a bundle this is an ES module, in which `__dirname` is not defined and throws.
  }
}
