/** Tells the test files that use public calls from those that only try the inside. */
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'

/** An entry, the calls of a peer or a binding, the command line, a built file, or an example. */
const publicPath =
  /\bsrc\/(entry\/|store\/(api\/|(peer\/)?peer\.ts)|(bindings|app|integrations)\/|cli\/(main|program)\.ts)|['`/](dist|web)\//

/** These judge the release's own manual and repository, or lines of its own sources. */
const aboutItself = /^test\/(package|simulated\/planted-bugs)\//

/** A file counts if it names something public, or if a helper that it imports does. */
export function publicTestsIn(tree: string): readonly string[] {
  const isPublic = (file: string, seen: Set<string>): boolean => {
    if (seen.has(file) || !file.startsWith('test/') || !existsSync(join(tree, file))) return false
    seen.add(file)
    const text = readFileSync(join(tree, file), 'utf8')
    const imports = [...text.matchAll(/(?<=from ')\.[^']+/g)]
    return (
      publicPath.test(text) ||
      imports.some(([path]) => isPublic(posix.join(posix.dirname(file), path), seen))
    )
  }
  return globSync('test/**/*.test.ts', { cwd: tree })
    .map(file => file.replaceAll('\\', '/'))
    .filter(file => !aboutItself.test(file))
    .filter(file => file.startsWith('test/e2e/') || isPublic(file, new Set()))
    .toSorted()
}
