/**
 * The public names of today's build, as lists under headings. A later release may add names, and
 * may lack none.
 */
import { mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type * as Core from '../../../src/entry/core.ts'
import type * as Nodejs from '../../../src/entry/nodejs.ts'
import { RunningProgram } from '../../setup/processes/program-process.ts'
import { projectFolder } from '../../setup/project.ts'
import { runCommand } from '../../setup/processes/test-terminal.ts'
import { entriesOf, sortedNames, type Names } from './declarations.ts'

/** The file `surface.json` of a release. */
export type Surface = Readonly<Record<'names' | 'types' | 'commands' | 'output', Names>> & {
  readonly http?: Names
}

/**
 * Inside the project the package's own name leads to `dist/`, by the same `exports` that a user's
 * import goes through.
 */
const built = <Module = object>(specifier: string): Promise<Module> =>
  import(specifier) as Promise<Module>

/**
 * What is there when a program runs: the exports, the error codes, and those of the declared
 * members that a peer really has.
 */
export async function runtimeNames(declared: Names): Promise<Names> {
  const found: Record<string, readonly string[]> = {}
  for (const { specifier } of entriesOf(projectFolder))
    found[`exports of ${specifier}`] = sortedNames(Object.keys(await built(specifier)))
  const { errorCodes } = await built<typeof Core>('dynamesh/core')
  const { createPeer } = await built<typeof Nodejs>('dynamesh')
  const peer = await createPeer({ cluster: 'shop', storage: 'memory', listen: [] })
  const members = (declared['members of Peer in dynamesh'] ?? []).filter(name => name in peer)
  await peer.stop()
  for (const each of errorCodes())
    found[`the error ${each.code}`] = [`class ${each.class}`, `retryable ${each.retryable}`]
  return {
    ...found,
    'error codes': sortedNames(errorCodes().map(({ code }) => code)),
    'members of a peer': members
  }
}

/**
 * The commands, flags and exit codes, as `--help` lists them. The flags of `start` are also the
 * fields of its configuration file.
 */
export async function commandNames(): Promise<Names> {
  const listed = (help: string, title: string, name: RegExp): readonly string[] => {
    const section = help.split('\n\n').find(part => part.startsWith(`${title}:`))
    return sortedNames((section?.match(name) ?? []).flatMap(names => names.split(', ')))
  }
  const { text: help } = await runCommand(['--help'])
  const commands = listed(help, 'Commands', /(?<=^ {2})[a-z]+/gm)
  const found: Record<string, readonly string[]> = {
    commands,
    'exit codes': listed(help, 'Exit codes', /(?<=^ {1,4})\d+/gm)
  }
  for (const command of commands)
    found[`flags of ${command}`] = listed(
      (await runCommand([command, '--help'])).text,
      'Flags',
      /(?<=^ {2})--[\w-]+(, -\w)?/gm
    )
  return found
}

const configuration = {
  cluster: 'shop',
  host: '127.0.0.1',
  port: 0,
  wsPort: 0,
  weight: 2,
  zone: 'one',
  r: 1,
  w: 1,
  partitions: 64,
  replicas: 3,
  join: [],
  announce: []
}

/**
 * Fixtures name these lines, and each works on what those before it left. So new lines go before
 * `leave`, and none is changed.
 */
const commandLines = [
  'put a --value one',
  'put a --value two --add-sibling',
  'get a',
  'put a --value three',
  'put b --value one',
  'delete b',
  'get b',
  'keys --deleted',
  'members',
  'ring',
  'ring a',
  'status',
  'plan join',
  'leave'
]

/** The path of every field below `value`, such as `.siblings[].dot`. */
function fieldsOf(value: unknown, path = ''): readonly string[] {
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([name, field]) => {
    const below = Array.isArray(value)
      ? `${path}[]`
      : `${path}.${name.startsWith('12D3Koo') ? 'PEER' : name}`
    return [below, ...fieldsOf(field, below)]
  })
}

/** A command prints either one JSON value, or one on each line. */
function printedValues(text: string): readonly unknown[] {
  try {
    return [JSON.parse(text)]
  } catch {
    return text
      .split('\n')
      .flatMap((line): unknown => (line.startsWith('{') ? [JSON.parse(line)] : []))
  }
}

/**
 * The exit codes and the fields that `--json` prints, from a peer that is started with a
 * configuration file.
 */
export async function outputNames(scratch: string): Promise<Names> {
  const folder = mkdtempSync(join(scratch, 'output-'))
  const [data, file] = [join(folder, 'data'), join(folder, 'config.json')]
  writeFileSync(file, JSON.stringify({ ...configuration, data }))
  const peer = new RunningProgram(['start', '--config', file])
  try {
    const found: Record<string, readonly string[]> = {
      '--json of start': sortedNames(fieldsOf(await peer.event(({ event }) => event === 'ready')))
    }
    for (const line of commandLines) {
      const { code, text, stderr } = await runCommand([
        ...line.split(' '),
        '--data',
        data,
        '--json'
      ])
      const fields = printedValues(text === '' ? stderr : text).flatMap(value => fieldsOf(value))
      found[`--json of ${line}`] = [`exit code ${code}`, ...sortedNames(fields)]
    }
    return found
  } finally {
    await peer.stop()
  }
}

/** A sentence for each promised name that is not there. */
export function missingNames(promised: Names, present: Names): readonly string[] {
  return Object.entries(promised).flatMap(([heading, names]) =>
    names
      .filter(name => present[heading]?.includes(name) !== true)
      .map(name => `${heading}: ${name} is gone`)
  )
}
