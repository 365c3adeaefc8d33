/**
 * `npm run build`: compiles `src/` and the demo page into `dist/`, and copies `classic-level` there.
 *
 * That library is carried in the package, with its code unchanged, because pnpm fails on its install
 * script, which has nothing to do where a prebuilt binary fits. Its own dependencies are named in
 * `package.json`.
 *
 * Libraries with a native module are imported as `dynamesh/carried/…`. A server bundle of Next.js
 * leaves such an import as it is written, and under pnpm the app can resolve no name but `dynamesh`.
 *
 * There are no source maps, which would be a third of the tarball. Each source becomes one file with
 * its path, names and comments, so a stack trace is readable without them.
 */
import { execSync } from 'node:child_process'
import { chmodSync, cpSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { build, type Plugin } from 'vite'
import { unreachableDeclarations } from './build-declarations.mts'
import { licencesOfModules } from './build-licences.mts'

const nativeLibraries = ['@libp2p/webrtc', 'classic-level']
/** What is copied of `classic-level`. The sources are for platforms without a prebuilt binary. */
const levelFiles = ['LICENSE', '*.{js,d.ts,cc,gyp}', 'deps', 'prebuilds']

/** The tests and benchmarks of LevelDB and Snappy. The build of the addon compiles none of them. */
const nativeTests = /([_-](unit)?test|_bench|testharness|testutil)\.(cc?|h)$/

rmSync('dist', { recursive: true, force: true })
execSync('tsc -p src --noCheck', { stdio: 'inherit' })
await buildPage()
chmodSync('dist/cli/main.js', 0o755)
cpSync('src/dynamo/protocol/wire/wire.proto', 'dist/dynamo/protocol/wire/wire.proto')
for (const file of globSync('dist/adapters/**/*.{js,d.ts}')) renameNativeImports(file)
copy('classic-level', levelFiles)
// Node.js 26 has no build for 32-bit Windows.
rmSync('dist/carried/classic-level/prebuilds/win32-ia32', { recursive: true })
for (const file of ['dist/carried/webrtc.js', 'dist/carried/webrtc.d.ts'])
  writeFileSync(file, "export * from '@libp2p/webrtc'\n")
correctLevelTypes()
for (const file of unreachableDeclarations('.')) rmSync(file)

/**
 * Vite's own option `license` misses the bundles of workers, and the packages that ship no text.
 */
async function buildPage(): Promise<void> {
  const moduleIds: string[] = []
  const recordModules = (): Plugin => ({
    name: 'note-modules',
    renderChunk: (_code, chunk) => void moduleIds.push(...chunk.moduleIds)
  })
  await build({
    logLevel: 'warn',
    plugins: [recordModules()],
    worker: { plugins: () => [recordModules()] }
  })
  writeFileSync('dist/web/THIRD-PARTY-LICENSES.txt', licencesOfModules(moduleIds))
}

function renameNativeImports(file: string): void {
  let code = readFileSync(file, 'utf8')
  // A page's code may be bundled for a server too, so `imports` of `package.json` picks its WebRTC.
  if (file.endsWith('.browser.js')) code = code.replace("'@libp2p/webrtc'", "'#webrtc'")
  for (const library of nativeLibraries) {
    const imports = new RegExp(`(?<=(from|import\\((/\\*.*\\*/)?) ?)'${library}'`, 'g')
    code = code.replaceAll(imports, `'dynamesh/carried/${basename(library)}'`)
  }
  writeFileSync(file, code)
}

/** classic-level declares a class that its code does not export, so only its type may be imported. */
function correctLevelTypes(): void {
  const file = 'dist/carried/classic-level/index.d.ts'
  const types = readFileSync(file, 'utf8')
  writeFileSync(file, types.replace('export class ChainedBatch<', 'export interface ChainedBatch<'))
}

function copy(library: string, patterns: readonly string[]): void {
  const [from, to] = [join('node_modules', library), join('dist', 'carried', basename(library))]
  for (const path of globSync(patterns, { cwd: from }))
    cpSync(join(from, path), join(to, path), {
      recursive: true,
      filter: file => !nativeTests.test(file)
    })
  // Bundlers need `browser` and `sideEffects`; licence scanners need the rest.
  const kept = ['name', 'version', 'license', 'homepage', 'type', 'browser', 'sideEffects']
  const manifest = Object.entries(
    JSON.parse(readFileSync(join(from, 'package.json'), 'utf8')) as object
  )
  writeFileSync(
    join(to, 'package.json'),
    JSON.stringify(Object.fromEntries(manifest.filter(([field]) => kept.includes(field))), null, 2)
  )
}
