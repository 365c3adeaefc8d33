/**
 * `npm run long -- old-tests [--release COMMIT] [--build FOLDER] [--list] [-t TITLE] [PATH ...]`:
 * runs a release's own tests against a later build. `README.md` beside this file has the rules.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { folderUntilExit } from '../../setup/folders.ts'
import { projectFolder } from '../../setup/project.ts'
import { newestRelease, releases } from '../../setup/releases/fixtures.ts'
import { listedFailures } from './listed-failures.ts'
import { checkOut, putProductInto } from './mixed-tree.ts'
import { publicTestsIn } from './public-tests.ts'
import { verdictOn, type Outcome } from './verdict.ts'

const { values, positionals: paths } = parseArgs({
  allowPositionals: true,
  options: {
    release: { type: 'string', default: newestRelease().name },
    build: { type: 'string' },
    list: { type: 'boolean', default: false },
    title: { type: 'string', short: 't' }
  }
})

function stop(reason: string): never {
  console.error(reason)
  process.exit(2)
}

function run(folder: string, command: string, args: readonly string[], env = {}): number | null {
  return spawnSync(command, args, {
    cwd: folder,
    stdio: 'inherit',
    env: { ...process.env, ...env }
  }).status
}

const release =
  releases.find(({ commit }) => values.release.length >= 7 && commit.startsWith(values.release)) ??
  stop(`${values.release} is none of the releases: ${releases.map(({ name }) => name).join(', ')}.`)

// The name is short, because it is part of the paths of sockets.
const scratch = folderUntilExit('old')
// A signal from the terminal also ends Vitest. This process then goes on, and tidies up.
process.on('SIGINT', () => {})
const tree = join(scratch, 'tree')
checkOut(release.commit, tree)

const all = publicTestsIn(tree)
const isBelow = (file: string, path: string): boolean =>
  file === path || file.startsWith(path.replace(/\/?$/, '/'))
for (const path of paths.filter(each => !all.some(file => isBelow(file, each))))
  stop(`Release ${release.name} has no test of public calls in ${path}. --list names those it has.`)
const files = all.filter(file => paths.length === 0 || paths.some(path => isBelow(file, path)))
if (values.list) {
  console.log(files.join('\n'))
  process.exit(0)
}

const build = resolve(process.env['INIT_CWD'] ?? '.', values.build ?? projectFolder)
if (values.build === undefined && run(build, 'npm', ['run', '--silent', 'build']) !== 0)
  stop('The build has failed.')
if (!existsSync(join(build, 'dist', 'entry')))
  stop(`${build} is not built. Run "npm ci" there, or name another folder.`)
putProductInto(tree, build)

const outcomesFile = join(scratch, 'outcomes.json')
const env = {
  DYNAMESH_TEST_BUILT: 'true',
  DYNAMESH_TEST_OUTCOMES: outcomesFile,
  NODE_COMPILE_CACHE: join(scratch, 'compiled'),
  TMPDIR: join(scratch, 't')
}
mkdirSync(env.TMPDIR)
const bundler = 'test/setup/program-bundle.ts'
if (existsSync(join(tree, bundler)) && run(tree, process.execPath, [bundler], env) !== 0)
  stop(`The tests of ${release.name} cannot bundle the command line of ${build}.`)

const reporters = ['default', fileURLToPath(new URL('reporter.ts', import.meta.url))]
const title = values.title === undefined ? [] : ['-t', values.title]
run(
  tree,
  join(tree, 'node_modules', '.bin', 'vitest'),
  ['run', ...files, ...title, ...reporters.map(name => `--reporter=${name}`)],
  env
)
if (!existsSync(outcomesFile)) stop('Vitest has not come to its end.')

const outcomes = JSON.parse(readFileSync(outcomesFile, 'utf8')) as readonly Outcome[]
const { problems, summary } = verdictOn(files, outcomes, listedFailures[release.name] ?? [])
console.log(`\nThe tests of ${release.name} against ${build}, in ${files.length} files:`)
console.log([...problems, summary].join('\n'))
process.exitCode = problems.length === 0 ? 0 : 1
