/** The documentation agrees with the sources and with itself. `package.test.ts` runs its code. */
import { existsSync } from 'node:fs'
import { dirname, join, normalize } from 'node:path/posix'
import { describe, expect, test } from 'vitest'
import { allCommands } from '../../src/cli/program.ts'
import * as limits from '../../src/core/limits.ts'
import { optionsPage, withTables } from './option-tables.ts'
import { protoFile, withMessages } from './wire-proto.ts'
import { projectFolder, readText } from '../setup/project.ts'
import { pages } from '../setup/readme-blocks.ts'

const commands = await allCommands()

/** `page: what` for everything in a page that matches, by its first group. */
const matchesIn = (page: string, pattern: RegExp): readonly string[] => [...readText(page).matchAll(pattern)].map(match => match[1] ?? '')

/** The anchors that a page's headings get: lower case, without punctuation, with hyphens for spaces. */
function anchorsOf(page: string): readonly string[] {
  return matchesIn(page, /^#+ (.+)$/gm).map(heading =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-')
  )
}

test('README.md is read in a few minutes', () => {
  expect(readText('README.md').split('\n').length - 1, 'move what is not for newcomers to the page of its folder').toBeLessThanOrEqual(165)
})

describe('links', () => {
  const links = pages.flatMap(page => matchesIn(page, /\]\((?!https?:)([^)]+)\)/g).map(target => ({ page, target })))

  test('lead to a page that is published too, and to a heading that it has', () => {
    expect(links.length).toBeGreaterThan(10)
    const broken = links.filter(({ page, target }) => {
      const [path = '', anchor] = target.split('#')
      const to = path === '' ? page : normalize(join(dirname(page), path))
      return !pages.includes(to) || (anchor !== undefined && !anchorsOf(to).includes(anchor))
    })
    expect(broken).toEqual([])
  })

  test('lead from README.md to every other page, in two steps at most', () => {
    const reachedFrom = (from: readonly string[]): readonly string[] =>
      links.filter(({ page }) => from.includes(page)).map(({ page, target }) => normalize(join(dirname(page), target.split('#')[0] || '.')))
    const near = reachedFrom(['README.md'])
    expect(pages.filter(page => ![...near, ...reachedFrom(near)].includes(page))).toEqual(['README.md'])
  })
})

describe('the documentation', () => {
  test('of options, events and errors matches the sources', () => {
    const page = readText(optionsPage)
    expect(page, 'run npm run tables').toBe(withTables(page))
    for (const option of ['cluster', 'zone', 'requestId', 'storage:full', 'ERR_IO']) expect(page).toContain(`\`${option}\``)
  })

  test('of messages in wire.proto matches the message table', () => {
    const text = readText(protoFile)
    expect(text, 'run npm run tables').toBe(withMessages(text))
  })

  test('of commands has all of them, and only flags that they take', () => {
    const text = readText('src/cli/README.md')
    const listed = commands.map(({ name }) => name).filter(name => new RegExp(`^\\| .*\`${name}[\` ].* \\|`, 'm').test(text))
    expect(listed, 'add a row to the table').toEqual(commands.map(({ name }) => name))
    const typed = pages.flatMap(page => [...readText(page).matchAll(/\b(?:npx )?dynamesh ([a-z]+)\b([^`\n]*)/g)])
    const wrong = typed.filter(([, name, rest = '']) => {
      const command = commands.find(each => each.name === name)
      const flags = [...rest.matchAll(/--([a-z][\w-]*)/g)].map(match => match[1] ?? '')
      return command !== undefined && flags.some(flag => !Object.hasOwn(command.flags, flag))
    })
    expect(typed.length).toBeGreaterThan(10)
    expect(wrong.map(([line]) => line)).toEqual([])
  })

  test('of scripts and benchmarks names only those that exist, and all benchmarks', () => {
    const { scripts } = JSON.parse(readText('package.json')) as { scripts: Record<string, string> }
    expect(pages.flatMap(page => matchesIn(page, /npm run ([\w-]+)/g)).filter(name => scripts[name] === undefined)).toEqual([])
    const benches = pages.flatMap(page => matchesIn(page, /npm run bench -- ([\w-]+)/g))
    expect(benches.filter(name => !existsSync(join(projectFolder, 'test', 'bench', `${name}.ts`)))).toEqual([])
  })

  test('of limits has the actual values', () => {
    const text = readText('src/protocol/README.md')
    const number = (value: number): string => value.toLocaleString('en-US')
    const mebibytes = (bytes: number): string => `${bytes / 1024 / 1024} MiB`
    for (const row of [
      `| key | 1 to ${number(limits.keyBytesMax)} bytes |`,
      `| value | ${number(limits.valueBytesMax)} bytes |`,
      `| siblings of a key that a \`put\` may leave | ${limits.siblingsMax}, of ${mebibytes(limits.recordBytesMax)} together |`,
      `${number(limits.requestsInFlightMax)}, and ${mebibytes(limits.requestBytesInFlightMax)} of writes`,
      `| members of a cluster | ${number(limits.membersMax)}, with the ${number(limits.goneMembersMax)} that left or were evicted last |`,
      `| partitions (Q) | ${limits.partitionsMin} to ${number(limits.partitionsMax)} |`,
      `| owners of a key (N) | ${limits.replicasMax} |`,
      `| keys of a peer | ${number(limits.keysMaxDefault)} (\`keysMax\`) |`,
      `| tabs of one browser and storage name | ${limits.browserTabsMax} |`
    ]) {
      expect(text).toContain(row)
    }
  })
})
