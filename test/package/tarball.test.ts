/** What `npm pack` takes, and how large that is. `package.test.ts` installs the tarball. */
import { rmSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { pathsOf, unreachableDeclarations } from '../../src/build-declarations.mts'
import { editorFiles } from '../setup/editor-files.ts'
import { newFolder, writeFiles } from '../setup/folders.ts'
import { run } from '../setup/installed.ts'
import { projectFolder, readText, sourceFiles } from '../setup/project.ts'

/** The bound is on the compressed file, which is what each install downloads. */
const tarballBytesMax = 7_500_000

const { bytes: tarballBytes, paths: packed } = tarballOf(projectFolder)

function tarballOf(folder: string): { readonly bytes: number; readonly paths: readonly string[] } {
  const words = ['pack', '--dry-run', '--ignore-scripts', '--json']
  const { exitCode, stdout, stderr } = run(folder, 'npm', words)
  if (exitCode !== 0) throw new Error(stderr)
  // The shape of the answer differs between the versions of npm. Its first size is the tarball's.
  return {
    bytes: Number(/"size": (\d+)/.exec(stdout)?.[1]),
    paths: Array.from(stdout.matchAll(/"path": "([^"]+)"/g), ([, path = '']) => path)
  }
}

test('the tarball has at most 7.5 MB', () => {
  expect(tarballBytes, 'npm pack --dry-run lists its files').toBeLessThanOrEqual(tarballBytesMax)
})

test('every export leads to a packed file', () => {
  const { types, bin, exports } = JSON.parse(readText('package.json')) as Record<
    'types' | 'bin' | 'exports',
    Parameters<typeof pathsOf>[0]
  >
  expect(
    pathsOf({ types, bin, exports }).filter(path => !packed.includes(path.replace('./', ''))),
    'run npm run build; is the entry there?'
  ).toEqual([])
})

test("an editor's files are not packed", () => {
  const folder = newFolder('pack')
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const wanted = ['docs/page.md', 'src/cli/deploy/Dockerfile', 'web/starter/model.ts']
  const strays = wanted.flatMap(path => editorFiles.map(name => join(dirname(path), name)))
  writeFiles(folder, Object.fromEntries([...wanted, ...strays].map(path => [path, ''])))
  const { files } = JSON.parse(readText('package.json')) as { readonly files: unknown }
  writeFileSync(
    join(folder, 'package.json'),
    JSON.stringify({ name: 'a', version: '1.0.0', files })
  )
  expect(tarballOf(folder).paths.toSorted()).toEqual([...wanted, 'package.json'].toSorted())
})

test('one file is built per source file, and no other', () => {
  const expected = sourceFiles('src').map(file => file.replace(/^src(.*)\.tsx?$/, 'dist$1.js'))
  const built = packed.filter(path => /^dist\/(?!web\/|carried\/).*\.js$/.test(path))
  expect(built.toSorted()).toEqual(expected.toSorted())
})

test('no file is a source map or names one, and none is a test of LevelDB', () => {
  expect(packed.filter(path => /\.map$|test\.cc$/.test(path))).toEqual([])
  const code = packed.filter(path => /^dist\/.*\.[jt]s$/.test(path))
  expect(code.filter(path => /^\/\/# sourceMappingURL=/m.test(readText(path)))).toEqual([])
})

test("a stack trace names the function, and leads to a short line in the source's commented twin", () => {
  const entry = pathToFileURL(join(projectFolder, 'dist/entry/nodejs.js')).href
  const script = `import { createPeer } from '${entry}'
    await createPeer({ cluster: 7 }).catch(error => console.log(error.stack))`
  const { stdout } = run(projectFolder, process.execPath, ['--input-type=module', '-e', script])
  const [, name = '', path = '', line = ''] =
    /at (\w+) \(.*\/dist\/(.+)\.js:(\d+):\d+\)/.exec(stdout) ?? []
  const [source, built] = [readText(`src/${path}.ts`), readText(`dist/${path}.js`)]
  expect(source).toContain(`function ${name}`)
  expect(built.split('\n')[Number(line) - 1]).toMatch(/^.{1,200}$/)
  expect(built).toContain('/**')
})

test('a declaration file stays if an export leads to it by any form of import', () => {
  const folder = newFolder('declarations')
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const forms = {
    named: "import type { A } from './named.ts'",
    all: "export * from './all.js'",
    namespace: "export * as limits from './namespace.ts'",
    inline: "export declare const b: import('./inline.ts').B",
    effect: "import './effect.ts'",
    comment: "/** @example import { c } from './comment.ts' */"
  }
  writeFiles(folder, {
    'package.json': JSON.stringify({ exports: { '.': { node: { types: './dist/entry.d.ts' } } } }),
    'dist/entry.d.ts': "export * from './forms.ts'",
    'dist/forms.d.ts': Object.values(forms).join('\n'),
    ...Object.fromEntries(Object.keys(forms).map(name => [`dist/${name}.d.ts`, '']))
  })
  expect(unreachableDeclarations(folder)).toEqual([join(folder, 'dist/comment.d.ts')])
})

test('the declarations keep their doc comments', () => {
  expect(packed).toContain('dist/store/api/options.d.ts')
  expect(readText('dist/store/api/options.d.ts')).toContain('@default')
})

test('every declaration that another one names is packed', () => {
  const missing = packed
    .filter(path => /^dist\/.*\.d\.ts$/.test(path))
    .flatMap(path => {
      const code = readText(path).replaceAll(/\/\*\*.*?\*\//gs, '')
      return Array.from(
        code.matchAll(/(?:from |import[ (])['"](\.[^'"]*)\.[jt]sx?['"]/g),
        ([, name]) => posix.join(posix.dirname(path), `${name}.d.ts`)
      )
    })
    .filter(path => !packed.includes(path))
  expect(missing, 'src/build-declarations.mts has overlooked an import').toEqual([])
})
