/**
 * The manual agrees with the sources and with itself. `package.test.ts` runs its code, and
 * `reference.test.ts` checks its generated parts.
 */
import { existsSync } from 'node:fs'
import { basename, dirname, join, normalize } from 'node:path/posix'
import { describe, expect, test } from 'vitest'
import { allCommands } from '../../src/cli/program.ts'
import { errorCodes } from '../../src/dynamo/core/errors.ts'
import { llmsIndex } from '../../web/site/llms.ts'
import { pagesOf, sections } from '../../web/site/sidebar.ts'
import { projectFiles, projectFolder, readText, sourceFiles } from '../setup/project.ts'
import { pages, readmeBlocks } from '../setup/readme-blocks.ts'
import { protoFile, withMessages } from './wire-proto.ts'

const commands = await allCommands()

/** The first group of every match in a text. */
const matchesIn = (text: string, pattern: RegExp): readonly string[] =>
  [...text.matchAll(pattern)].map(match => match[1] ?? '')

/** `page: name` for every match of `pattern`, in any page, that is not `isRight`. */
function wrongNames(
  pattern: RegExp,
  isRight: (name: string, page: string) => boolean
): readonly string[] {
  const names = pages.flatMap(page =>
    matchesIn(readText(page), pattern).map(name => ({ page, name }))
  )
  expect(names.length).toBeGreaterThan(5)
  return names
    .filter(({ name, page }) => !isRight(name, page))
    .map(({ name, page }) => `${page}: ${name}`)
}

const exists = (...path: readonly string[]): boolean => existsSync(join(projectFolder, ...path))

/** In a block of code, a line that begins with `#` is no heading, and brackets are no link. */
const proseOf = (page: string): string => readText(page).replace(/^```[\s\S]*?^```$/gm, '')

/**
 * The anchors that a page's headings get: lower case, without punctuation, with hyphens for spaces.
 */
function anchorsOf(page: string): readonly string[] {
  return matchesIn(proseOf(page), /^#+ (.+)$/gm).map(heading =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, '')
      .replaceAll(' ', '-')
  )
}

function linksOf(
  page: string
): readonly { readonly to: string; readonly anchor: string | undefined }[] {
  return matchesIn(proseOf(page), /\]\((?!https?:)([^)]+)\)/g).map(target => {
    const [path = '', anchor] = target.split('#')
    return { to: path === '' ? page : normalize(join(dirname(page), path)), anchor }
  })
}

describe('links', () => {
  test('every link leads to a file that is published too, and to a heading that it has', () => {
    const published = [
      ...pages,
      ...projectFiles('docs/**/*.{png,svg}', 'docs/llms.txt', 'src/cli/deploy/**')
    ]
    const links = pages.flatMap(page => linksOf(page).map(link => ({ page, ...link })))
    expect(links.length).toBeGreaterThan(100)
    // The site copies the sources that the README links to, and npm's page leads to the repository.
    const sources = sourceFiles('src')
    published.push(...targetsOf('README.md').filter(to => sources.includes(to)))
    expect(
      links.filter(
        ({ to, anchor }) =>
          !published.includes(to) || (anchor !== undefined && !anchorsOf(to).includes(anchor))
      ),
      'on each `page`, correct the link: its file or its heading is not in the manual'
    ).toEqual([])
  })

  const targetsOf = (page: string): readonly string[] => linksOf(page).map(({ to }) => to)

  test.each(sections)('the contents link to each page of "$title"', section => {
    const linked = [
      ...targetsOf('docs/contents.md'),
      ...targetsOf('docs/reference/calls.md').filter(page => page.includes('/calls/'))
    ]
    expect(
      pagesOf(section).filter(([, page]) => !linked.includes(page)),
      'add a link to docs/contents.md'
    ).toEqual([])
  })

  test('the manual or the map of the source links to every page beside the code', () => {
    const guides = pages.filter(page => !page.startsWith('src/'))
    const linked = [...guides, 'src/README.md'].flatMap(targetsOf)
    expect(
      pages.filter(page => page.startsWith('src/') && !linked.includes(page)),
      'link to it from a page in docs/, or from src/README.md'
    ).toEqual([])
  })

  test('every page that the sources name exists', () => {
    const files = [...sourceFiles('src'), ...projectFiles('src/cli/deploy/**')]
    const named = files.flatMap(file => matchesIn(readText(file), /\b(docs\/[\w/-]+\.md)/g))
    expect(named.length).toBeGreaterThan(10)
    expect(
      named.filter(page => !pages.includes(page)),
      'search src/ for this path, and correct it'
    ).toEqual([])
  })
})

describe('the site', () => {
  test('has every page of the manual in its sidebar, once', () => {
    const listed = [
      'README.md',
      'docs/contents.md',
      ...sections.flatMap(pagesOf).map(([, path]) => path)
    ]
    expect(listed.toSorted(), 'correct web/site/sidebar.ts').toEqual(
      pages.filter(page => !page.startsWith('src/')).toSorted()
    )
  })

  test('llms.txt has the first sentence of each page', () => {
    expect(readText('docs/llms.txt'), 'run npm run tables').toBe(llmsIndex('docs', readText))
  })
})

describe('the manual beside its reference', () => {
  const guides = pages.filter(page => /^docs\/(?!reference\/)/.test(page))

  test('has at most 30 pages and 45,000 words', () => {
    const words = guides.map(readText).join(' ').trim().split(/\s+/)
    expect(guides.length).toBeLessThanOrEqual(30)
    expect(words.length, 'web/site/README.md names other homes').toBeLessThanOrEqual(45_000)
  })

  test('names a release only in Upgrading', () => {
    const release = /(?<![\w./:-])0\.\d+\.0(?!\.?\d)/
    expect(guides.filter(page => release.test(proseOf(page)))).toEqual(['docs/upgrading.md'])
  })
})

describe('names', () => {
  test('every source file and test folder that a page names exists', () => {
    const fileNames = new Set(sourceFiles('src').map(file => basename(file)))
    const isThere = (name: string, page: string): boolean =>
      ['', 'src', 'test', 'web/starter', dirname(page)].some(folder => exists(folder, name)) ||
      fileNames.has(name)
    const advice = 'no such path exists: write the present one on the page'
    expect(wrongNames(/`([\w./-]+\.(?:ts|tsx|proto))`/g, isThere), advice).toEqual([])
    expect(wrongNames(/[` ](test\/[\w./-]+)/g, isThere), advice).toEqual([])
  })

  test('every error code that a page names exists', () => {
    const codes = new Set<string>(errorCodes().map(({ code }) => code))
    expect(
      wrongNames(/`(ERR_(?!PNPM_)\w+)`/g, code => codes.has(code)),
      'correct the page, or add the code as docs/contributing.md says'
    ).toEqual([])
  })

  test('every command in a page has only flags that it takes', () => {
    const takesItsFlags = (line: string): boolean => {
      const command = commands.find(({ name }) => name === line.split(' ')[0])
      return (
        command === undefined ||
        matchesIn(line, /--([a-z][\w-]*)/g).every(flag => Object.hasOwn(command.flags, flag))
      )
    }
    expect(
      wrongNames(/\bdynamesh ([a-z]+\b[^`\n#]*)/g, takesItsFlags),
      'correct the flags on the page'
    ).toEqual([])
  })

  test('every script that a page names exists', () => {
    const scripts = [
      'package.json',
      'web/starter/package.json.template',
      'web/starter-p2p/package.json.template'
    ].flatMap(file => Object.keys((JSON.parse(readText(file)) as { scripts: object }).scripts))
    expect(
      wrongNames(/npm run ([\w:-]+)/g, name => scripts.includes(name)),
      'correct the page, or add the script to package.json'
    ).toEqual([])
  })

  test('the pages name all benchmarks and long runs, and no others', () => {
    const named = (script: string): ReadonlySet<string> =>
      new Set(
        [...pages, 'test/long/README.md', 'test/bench/README.md'].flatMap(page =>
          matchesIn(readText(page), new RegExp(String.raw`npm run ${script} -- ([a-z][\w-]*)`, 'g'))
        )
      )
    const benchmarks = projectFiles('test/bench/*.ts').map(file => basename(file, '.ts'))
    expect(named('bench'), 'correct test/bench/README.md').toEqual(
      new Set(benchmarks.filter(name => name !== 'run'))
    )
    expect(named('long'), 'correct test/long/README.md').toEqual(
      new Set(matchesIn(readText('test/long/run.ts'), /^ {2}'?([\w-]+)'?: \{/gm))
    )
  })
})

test('each block of code has a file name of its own, so that every block is tested', () => {
  const blocks = readmeBlocks()
  expect(
    blocks.filter(block => !['sh', 'console'].includes(block.language) && block.file === ''),
    'name a file after the language of the block, as the other blocks do'
  ).toEqual([])
  const files = blocks.map(block => block.file).filter(file => file !== '')
  expect(
    files.filter((file, index) => files.indexOf(file) !== index),
    'give one of the blocks another file name'
  ).toEqual([])
  expect(files).toEqual(expect.arrayContaining(['first.mjs', 'index.html', 'main.js']))
})

// An interactive zsh, the shell of macOS, takes a comment for arguments or for a command. A block
// with a file name is a script, and may have comments.
test('no command that a reader pastes has a comment', () => {
  const files = projectFiles('*.md', '{docs,src,test,web}/**/*.md', 'web/*/README.md.template')
  const lines = files.flatMap(file =>
    matchesIn(readText(file), /^ *```sh\n([\s\S]*?)^ *```$/gm)
      .flatMap(block => block.split('\n'))
      .map(line => ({ file, line }))
  )
  expect(lines.length).toBeGreaterThan(100)
  expect(
    lines.filter(({ line }) => /(^|\s)#/.test(line)),
    'say it in the prose beside the block'
  ).toEqual([])
})

test('the messages in wire.proto match the message table', () => {
  const text = readText(protoFile)
  expect(text, 'run npm run tables').toBe(withMessages(text))
})

test('nginx and Caddy send the same security policy', () => {
  const files = ['nginx.conf', 'Caddyfile', 'app/nginx.conf', 'app/Caddyfile']
  const [first, ...others] = files.map(file =>
    matchesIn(readText(`src/cli/deploy/${file}`), /Content-Security-Policy "(.+)"/g)
  )
  expect(first).toHaveLength(1)
  expect(others).toEqual([first, first, first])
})

test('each example of a guide names its groups, since the apps of one origin share those without', () => {
  const calls = pages
    .filter(page => page.startsWith('docs/guides/'))
    .flatMap(page => matchesIn(readText(page), /= openGroups\((\{\n[+-]|[^)]*)/g))
  // A diff shows only the lines that it adds to the call.
  const wholeCalls = calls.filter(options => !/^\{\n[+-]/.test(options))
  expect(wholeCalls.length).toBeGreaterThan(2)
  expect(wholeCalls.filter(options => !options.includes('name:'))).toEqual([])
})
