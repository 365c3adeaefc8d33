/**
 * A program that was written against a release keeps working: its names are there, it compiles, and
 * it prints the same.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { newFolder } from '../../setup/folders.ts'
import { projectFolder, readText } from '../../setup/project.ts'
import { readmeBlocks } from '../../setup/readme-blocks.ts'
import { releases, triedReleases, type Release } from '../../setup/releases/fixtures.ts'
import { long } from '../../setup/sample.ts'
import { contradictions, unexcused } from './contradictions.ts'
import { Declarations } from './declarations.ts'
import { httpNames } from './http-answers.ts'
import {
  compilerErrors,
  declarationsOf,
  installDeclarations,
  printsOf,
  runPrograms,
  workspaceIn,
  type Files
} from './programs.ts'
import { brokenSignatures } from './signatures.ts'
import { commandNames, missingNames, outputNames, runtimeNames, type Surface } from './surface.ts'

let scratch: string
let workspace: string
let today: Files
let surface: Surface
let httpOfToday: Awaited<ReturnType<typeof httpNames>>
let broken: readonly (readonly string[])[]

function projectWith(declarations: Files): string {
  const project = mkdtempSync(join(workspace, 'project-'))
  installDeclarations(project, declarations)
  return project
}

beforeAll(async () => {
  scratch = newFolder('releases')
  workspace = workspaceIn(scratch)
  today = declarationsOf(projectFolder)
  const earlier = triedReleases.map(release =>
    installDeclarations(join(workspace, release.name), release.json('declarations.json.gz'))
  )
  const present = installDeclarations(join(workspace, 'today'), today)
  const declarations = new Declarations([...earlier, present])
  broken = brokenSignatures(
    workspace,
    declarations,
    earlier.map(folder => [folder, present])
  )
  const types = declarations.names(present)
  httpOfToday = await httpNames()
  surface = {
    types,
    names: await runtimeNames(types),
    commands: await commandNames(),
    output: await outputNames(scratch)
  }
})

afterAll(() => rmSync(scratch, { recursive: true, force: true }))

/**
 * The programs of a release, but for those that run anyway: a later release that is tried has them
 * word for word, or today's manual does, which `package.test.ts` runs. A program of the manual that
 * imports another file may mean something else today, so it is run in both forms.
 */
function programsOnlyOf(release: Release): Files {
  const later = [
    ...triedReleases
      .slice(triedReleases.indexOf(release) + 1)
      .flatMap(each => Object.values(each.json<Files>('programs.json'))),
    ...readmeBlocks()
      .map(({ text }) => text)
      .filter(text => !text.includes("from './"))
  ]
  const programs = Object.entries(release.json<Files>('programs.json'))
  expect(programs).not.toEqual([])
  return Object.fromEntries(programs.filter(([, source]) => !later.includes(source)))
}

describe.each(releases)('release $name', release => {
  test.each([
    ['every export, member of a peer and error code is there when a program runs', 'names'],
    ['every declared export is there, and every member of its types', 'types'],
    ['every command, flag and exit code is in the help', 'commands'],
    ['a configuration file starts a peer, and --json has every field', 'output']
  ] as const)('%s', (_title, check) => {
    expect(
      unexcused(
        release.name,
        check,
        missingNames(release.json<Surface>('surface.json')[check], surface[check])
      )
    ).toEqual([])
  })

  const { http } = release.json<Surface>('surface.json')
  if (http !== undefined)
    test('each request over HTTP gets its status, code, headers and fields, and the OpenAPI file has every route', () => {
      expect(unexcused(release.name, 'http', missingNames(http, httpOfToday))).toEqual([])
    })
})

describe.each(triedReleases)('release $name', release => {
  test('the programs of its documents print what they say', () => {
    const programs = programsOnlyOf(release)
    const examples = release.has('examples.json') ? release.json<Files>('examples.json') : {}
    const printed = runPrograms(workspace, programs, examples)
    const findings = Object.entries(programs).flatMap(([name, source]) => {
      const [found, promised] = [printed[name]?.join(' | '), printsOf(source).join(' | ')]
      return found === promised ? [] : [`${name} prints ${found}, and should print ${promised}`]
    })
    expect(unexcused(release.name, 'programs', findings)).toEqual([])
  })

  // This can fail only for a new compiler or new packages, and then the next test fails too.
  test('its typed programs and its page compile against its own declarations', long, () => {
    const programs = release.json<Files>('typed-programs.json.gz')
    expect(compilerErrors(projectWith(release.json('declarations.json.gz')), programs)).toEqual([])
  })

  test("its typed programs and its page compile against today's declarations", () => {
    const programs = release.json<Files>('typed-programs.json.gz')
    expect(
      unexcused(release.name, 'compiling', compilerErrors(projectWith(today), programs))
    ).toEqual([])
  })

  test("each use of its declarations compiles against today's", () => {
    const findings = broken[triedReleases.indexOf(release)] ?? ['not compared']
    expect(unexcused(release.name, 'signatures', findings)).toEqual([])
  })
})

test('the pages on upgrading explain every contradiction between the releases', () => {
  const programs = readText('CHANGELOG.md')
    .split(/^#{2,3} /m)
    .filter(section => section.startsWith('Programs of '))
  // Each paragraph, item and row is put on one line.
  const page = [readText('docs/upgrading.md'), ...programs]
    .map(text => text.replace(/\n +|(?<=.)\n(?=[^\n|-])/g, ' '))
    .join('\n')
  const unexplained = Object.values(contradictions).flatMap(cases =>
    cases.filter(({ advice }) => !advice.test(page))
  )
  expect(unexplained, 'say on the page what the reader must change').toEqual([])
})
