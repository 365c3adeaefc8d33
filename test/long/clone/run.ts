/**
 * `npm run long -- clone [start performance contributing]`: the commands with which those three
 * pages open work as printed, in a fresh clone of the last commit. They rebuild `dist/` and run the
 * tests, so no test of `npm test` can run them.
 */
import assert from 'node:assert/strict'
import { delimiter, join } from 'node:path'
import { Shell, stepsOf } from '../../setup/followed-page.ts'
import { folderUntilExit } from '../../setup/folders.ts'
import { run } from '../../setup/installed.ts'
import { startBrowser } from '../../setup/launch.ts'
import { projectFolder, readText } from '../../setup/project.ts'

const commandTimeoutMs = 20 * 60_000

/** These commands never end, or take up to hours. Each runs until it has printed its first success. */
const firstSuccesses: Readonly<Record<string, RegExp>> = {
  'npm run test:watch': /✓ .*\.test\.ts/,
  'npm run test:rest': /=== bundle: 1 passed/,
  '.ci/run': /=== format: 1 passed/,
  'npm run test:all': /=== format: 1 passed/,
  'npm test -- --long': /=== bundle: 1 passed/
}

const clone = join(folderUntilExit('clone'), 'dynamesh')

/** A newcomer's PATH lacks this checkout's tools. */
const newcomer = {
  PATH: (process.env['PATH'] ?? '')
    .split(delimiter)
    .filter(folder => !folder.includes('node_modules'))
    .join(delimiter)
}

const type = (command: string): Shell => {
  console.log(`$ ${command}`)
  return new Shell(clone, command, newcomer)
}

/** The commands in the first block of a page. */
function openingCommands(page: string): readonly string[] {
  const [block] = stepsOf(page)
  assert.equal(block?.language, 'sh', `${page} opens with no command`)
  return block.text.trim().split('\n')
}

/** The commands in the table before the first section of a page. */
function tabledCommands(page: string): readonly string[] {
  const [opening = ''] = readText(page).split(/^## /m)
  return [...opening.matchAll(/^\| `(.+?)` \|/gm)].map(([, command = '']) => command)
}

async function start(): Promise<void> {
  const address = /http:\/\/localhost:\d+/
  const demo = type(openingCommands('docs/start.md').join('\n'))
  await demo.until(() => address.test(demo.output), commandTimeoutMs)
  const browser = await startBrowser()
  try {
    const page = await browser.newPage()
    await page.goto(address.exec(demo.output)?.[0] ?? '')
    await page.getByRole('button', { name: 'Write the cart' }).click()
    await page.getByText(/^Put acknowledged by/).waitFor()
  } finally {
    await browser.close()
  }
  await demo.stop()
  assert.match(demo.output, /stopped; the data is kept/)
}

async function performance(): Promise<void> {
  await type('npm ci').succeeds()
  const output = await type(openingCommands('docs/performance.md').join('\n')).succeeds()
  assert.match(output, /^in flight +1 +128\nclient: puts\/s +[1-9][\d,]* +[1-9][\d,]*$/m)
}

async function contributing(): Promise<void> {
  const commands = tabledCommands('docs/contributing.md')
  for (const slow of Object.keys(firstSuccesses))
    assert.ok(commands.includes(slow), `the table lacks ${slow}`)
  for (const command of commands) {
    const shell = type(command)
    const firstSuccess = firstSuccesses[command]
    if (firstSuccess === undefined) await shell.succeeds()
    else await shell.until(() => firstSuccess.test(shell.output), commandTimeoutMs)
    await shell.stop()
  }
}

const pages: Readonly<Record<string, () => Promise<void>>> = { start, performance, contributing }
const names = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(pages)
const follows = names.map(name => pages[name] ?? assert.fail(`${name} is none of the three pages`))

const cloning = run(projectFolder, 'git', ['clone', '--quiet', '.', clone])
assert.equal(cloning.exitCode, 0, cloning.stderr)
for (const follow of follows) await follow()
assert.equal(run(clone, 'git', ['status', '--porcelain']).stdout, '', 'the clone has changed')
console.log(`${names.join(', ')}: each command works, and leaves the clone unchanged`)
