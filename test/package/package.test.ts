/**
 * What a user gets: the packed tarball in an empty project, the code of the pages as written, and
 * each way of importing it.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { Browser, Page } from 'playwright'
import ts from 'typescript'
import { build, preview, type PreviewServer } from 'vite'
import { afterAll, beforeAll, describe, expect, onTestFailed, test } from 'vitest'
import { deployFile } from '../setup/scrape.ts'
import { startBrowser } from '../setup/launch.ts'
import { long } from '../setup/sample.ts'
import {
  cleanEnvironment,
  installProject,
  type InstalledProject,
  run,
  tool
} from '../setup/installed.ts'
import { projectFolder, readText } from '../setup/project.ts'
import { pages, readmeBlocks } from '../setup/readme-blocks.ts'

const blocks = readmeBlocks()
let project: InstalledProject
let installed: InstalledProject | undefined

const manifestOf = (
  folder: string
): Readonly<Record<'dependencies' | 'scripts', Readonly<Record<string, string>>>> =>
  JSON.parse(readText(`${folder}package.json`)) as ReturnType<typeof manifestOf>

beforeAll(() => {
  installed = installProject()
  project = installed
  // Optional packages that the pages use. A link fails if the tarball has brought one.
  mkdirSync(join(project.folder, 'node_modules', '@tanstack'))
  mkdirSync(join(project.folder, 'node_modules', '@types'), { recursive: true })
  for (const name of [
    '@tanstack/db',
    'better-auth',
    '@types/react',
    'react',
    'react-dom',
    'y-protocols',
    'yjs',
    'zod'
  ])
    symlinkSync(
      join(projectFolder, 'node_modules', name),
      join(project.folder, 'node_modules', name),
      'junction'
    )
  for (const block of blocks.filter(each => each.file !== '')) project.save(block.file, block.text)
})

afterAll(() => installed?.dispose())

describe('the tarball', () => {
  test('holds what is needed and nothing else', () => {
    const strangers = project.packed.filter(
      path =>
        !/^(dist\/|docs\/|web\/starter(-p2p)?\/|src\/cli\/deploy\/|package\.json$|CHANGELOG\.md$|LICENSE$)/.test(
          path
        ) && !pages.includes(path)
    )
    expect(strangers).toEqual([])
    for (const path of [
      ...pages,
      'CHANGELOG.md',
      'LICENSE',
      'src/cli/deploy/alerts.yml',
      'web/starter/.gitignore.template',
      'dist/cli/main.js',
      'dist/web/index.html',
      'dist/entry/browser-split.d.ts'
    ]) {
      expect(project.packed).toContain(path)
    }
  })

  test('brings no package called react-native, and none that wants to run a script at its install', () => {
    const { packages } = JSON.parse(
      readFileSync(join(project.folder, 'package-lock.json'), 'utf8')
    ) as {
      readonly packages: Readonly<Record<string, { readonly hasInstallScript?: boolean }>>
    }
    expect(Object.keys(packages)).toContain('node_modules/libp2p')
    expect(
      Object.keys(packages).filter(
        path => path.includes('react-native') || packages[path]?.hasInstallScript === true
      )
    ).toEqual([])
  })

  test.each(['classic-level'])(
    'names what its copy of %s imports, in a range that the library allows',
    library => {
      const code = project.packed
        .filter(
          path => path.startsWith(`dist/carried/${basename(library)}/`) && path.endsWith('.js')
        )
        .map(path => readFileSync(join(project.folder, 'node_modules/dynamesh', path), 'utf8'))
      const imports = code.flatMap(text =>
        ts.preProcessFile(text, true, true).importedFiles.map(({ fileName }) => fileName)
      )
      const needed = Object.keys(manifestOf(`node_modules/${library}/`).dependencies).filter(name =>
        imports.some(path => `${path}/`.startsWith(`${name}/`))
      )
      expect(needed.length).toBeGreaterThan(2)
      expect(Object.keys(manifestOf('').dependencies)).toEqual(expect.arrayContaining(needed))
      // Where our range and the library's disagree, npm gives the library a version of its own.
      expect(
        needed.filter(name =>
          existsSync(join(projectFolder, 'node_modules', library, 'node_modules', name))
        )
      ).toEqual([])
    }
  )

  test('is built by `prepare`, the only script that npm and pnpm both run for an install from git', () => {
    expect(manifestOf('').scripts['prepare']).toMatch(/run .*build$/)
  })

  test('publint finds nothing to complain about', () => {
    expect(run(projectFolder, tool('publint'), ['run', '--strict', project.tarball])).toMatchObject(
      { exitCode: 0 }
    )
  })

  test('types resolve for every importer', long, () => {
    const flags = ['--profile', 'esm-only', '--no-emoji']
    const { exitCode, stdout } = run(projectFolder, tool('attw'), [project.tarball, ...flags])
    expect(exitCode, stdout).toBe(0)
  })
})

describe('imports', () => {
  const resolvedBy = (...flags: string[]): string => {
    const { stdout } = run(project.folder, process.execPath, [
      ...flags,
      '--input-type=module',
      '-e',
      "console.log(import.meta.resolve('dynamesh'))"
    ])
    return stdout.trim().split('/').slice(-2).join('/')
  }

  test('Node.js takes the Node.js entry, and the browser condition the browser entry', () => {
    expect(resolvedBy()).toBe('entry/nodejs.js')
    expect(resolvedBy('-C', 'browser')).toBe('entry/browser-split.js')
  })

  /** File of the types that TypeScript finds for a specifier. */
  function typesOf(specifier: string, options: ts.CompilerOptions): string {
    const from = join(project.folder, 'from.mts')
    const found = ts.resolveModuleName(
      specifier,
      from,
      options,
      ts.sys,
      undefined,
      undefined,
      ts.ModuleKind.ESNext
    )
    return found.resolvedModule?.resolvedFileName.split('/').slice(-2).join('/') ?? 'nothing'
  }
  const nodejs = {
    module: ts.ModuleKind.NodeNext,
    moduleResolution: ts.ModuleResolutionKind.NodeNext
  }
  const bundler = {
    module: ts.ModuleKind.ESNext,
    moduleResolution: ts.ModuleResolutionKind.Bundler
  }

  test.each([
    ['node', nodejs, 'entry/nodejs.d.ts'],
    ['browser', { ...bundler, customConditions: ['browser'] }, 'entry/browser-split.d.ts'],
    ['default', bundler, 'entry/browser-split.d.ts']
  ])('the condition %s has its types', (_condition, options, types) => {
    expect(typesOf('dynamesh', options)).toBe(types)
  })

  test.each(['core', 'level', 'simulation', 'conformance', 'server'])(
    'dynamesh/%s can be imported, with types',
    name => {
      const script = `const all = await import('dynamesh/${name}'); console.log(Object.keys(all).length)`
      const { stdout, stderr } = run(project.folder, process.execPath, [
        '--input-type=module',
        '-e',
        script
      ])
      expect(Number(stdout), stderr).toBeGreaterThan(0)
      expect(typesOf(`dynamesh/${name}`, nodejs)).toBe(`entry/${name}.d.ts`)
      expect(typesOf(`dynamesh/${name}`, bundler)).toBe(`entry/${name}.d.ts`)
    }
  )

  test("a page's code that is bundled for Node.js reaches no native module", () => {
    const member = 'node_modules/dynamesh/dist/adapters/libp2p/member-transports.browser.js'
    const read = (path: string): string => readFileSync(join(project.folder, path), 'utf8')
    const script = `
      import { createRequire } from 'node:module'
      const member = new URL('${member}', import.meta.url)
      await import(member)
      console.log(createRequire(member).resolve('#webrtc'))`
    const { stdout } = run(project.folder, process.execPath, ['--input-type=module', '-e', script])
    expect(read(member)).toContain("from '#webrtc'")
    expect(readFileSync(stdout.trim(), 'utf8').match(/^import |import\(.*?\)/gm)).toEqual([
      "import(/* webpackIgnore: true */ 'dynamesh/carried/webrtc')"
    ])
  })

  test('both entries export the same names', () => {
    const names = (...flags: string[]): readonly string[] => {
      const script = "console.log(Object.keys(await import('dynamesh')).sort().join())"
      return run(project.folder, process.execPath, [...flags, '--input-type=module', '-e', script])
        .stdout.trim()
        .split(',')
    }
    expect(names()).toEqual(
      expect.arrayContaining(['StoreError', 'createPeer', 'isStoreError', 'json'])
    )
    expect(names('-C', 'browser')).toEqual(
      expect.arrayContaining(['StoreError', 'createPeer', 'isStoreError', 'json'])
    )
  })
})

describe('a peer under Node.js', () => {
  test('is stopped by `await using`, and leaves nothing that keeps the process alive', () => {
    const script = `import { createPeer } from 'dynamesh'
      import { createHook } from 'node:async_hooks'
      const timers = []
      createHook({ init: (_id, kind, _cause, timer) => kind === 'Timeout' && timers.push(timer) }).enable()
      {
        await using edge = await createPeer({ cluster: 'shop', storage: 'using-data' })
        await using other = await createPeer({ cluster: 'shop', storage: 'memory', join: [...edge.status().addresses, 'http://127.0.0.1:2'] })
        edge.join(other.status().addresses)
        await other.put('cart', undefined, 'milk', { timeoutMs: 60_000 })
        await other.watch('cart')[Symbol.asyncIterator]().next()
      }
      // The queues of libp2p end with timers of a millisecond.
      console.log(timers.filter(timer => !timer._destroyed && timer.hasRef()).map(timer => timer._idleTimeout).filter(ms => ms > 1))`
    expect(run(project.folder, process.execPath, ['--input-type=module', '-e', script])).toEqual({
      exitCode: 0,
      stdout: '[]\n',
      stderr: ''
    })
  })

  test('connects by WebRTC, which the package carries', () => {
    const script = `import { createPeer } from 'dynamesh'
      await using edge = await createPeer({ cluster: 'shop', storage: 'memory', listen: ['/ip4/127.0.0.1/udp/0/webrtc-direct'] })
      await using other = await createPeer({ cluster: 'shop', storage: 'memory', listen: [], join: edge.status().addresses, timeoutMs: 60_000 })
      console.log(other.status().connections[0]?.transport)`
    expect(
      run(project.folder, process.execPath, ['--input-type=module', '-e', script]).stdout
    ).toBe('webrtc-direct\n')
  })

  test('is stopped by a SIGTERM to npx', async () => {
    const words = 'dynamesh start --cluster shop --data npx-data --port 0 --ws-port 0'.split(' ')
    const npx = spawn('npx', words, {
      cwd: project.folder,
      env: cleanEnvironment(),
      detached: true
    })
    onTestFailed(() => void process.kill(-Number(npx.pid), 'SIGKILL'))
    await once(npx.stdout, 'data')
    npx.kill('SIGTERM')
    // The pipe ends only when the peer's own process has ended.
    expect((await npx.stderr.toArray()).join('')).toContain(
      'stopped; the data and the place in the ring are kept'
    )
  })
})

describe('an old Node.js', () => {
  const pretend =
    'data:text/javascript,' +
    encodeURIComponent(
      "Object.defineProperty(process, 'versions', { value: { ...process.versions, node: '24.11.1' } })"
    )
  const importing = [
    '--input-type=module',
    '-e',
    "import('dynamesh').then(() => console.log('imported'), error => console.log(error.code, error.message))"
  ]

  test('is refused by the library before libp2p is evaluated', () => {
    const { stdout } = run(project.folder, process.execPath, ['--import', pretend, ...importing])
    expect(stdout).toMatch(/^ERR_NODE_VERSION .*Node\.js 26.*24\.11\.1/)
  })

  test('is refused by the command line', () => {
    const { exitCode, stderr } = run(project.folder, process.execPath, [
      '--import',
      pretend,
      'node_modules/dynamesh/dist/cli/main.js',
      'status'
    ])
    expect(stderr).toMatch(/Node\.js 26.*24\.11\.1.*ERR_NODE_VERSION/)
    expect(exitCode).toBe(78)
  })

  /** An old Node.js of this machine, if it has one. */
  const candidates = [...new Set((process.env['PATH'] ?? '').split(':'))]
    .map(folder => join(folder, 'node'))
    .filter(existsSync)
  const old = candidates.find(
    path => Number(/^v(\d+)/.exec(run('.', path, ['--version']).stdout)?.[1] ?? 99) < 26
  )

  test.runIf(old !== undefined)('is refused when it is a real one', () => {
    expect(run(project.folder, old ?? '', importing).stdout).toMatch(/^ERR_NODE_VERSION/)
    expect(
      run(project.folder, old ?? '', ['node_modules/dynamesh/dist/cli/main.js', 'status']).exitCode
    ).toBe(78)
  })
})

describe('the code of the pages', () => {
  /** A module that prints nothing runs as a part of the programs that import it. */
  const isShared = ({ file, prints }: (typeof blocks)[number]): boolean =>
    prints.length === 0 && blocks.some(({ text }) => text.includes(`from './${file}'`))

  test.each(blocks.filter(block => /\.(mjs|mts)$/.test(block.file) && !isShared(block)))(
    '$file runs as written and prints what it says',
    block => {
      const { exitCode, stdout, stderr } = run(project.folder, process.execPath, [block.file])
      expect(stderr).toBe('')
      expect(stdout.trim().split('\n')).toEqual(block.prints)
      expect(exitCode).toBe(0)
    }
  )

  test('the first code finds its data when it runs again', () => {
    expect(run(project.folder, process.execPath, ['first.mjs']).stdout.trim()).toBe(
      `[ 'bread 1', 'bread 2' ]`
    )
    expect(existsSync(join(project.folder, 'shop-data'))).toBe(true)
  })

  test('the typed code passes the strict compiler', () => {
    const files = blocks.map(block => block.file).filter(file => file.endsWith('.mts'))
    const flags = [
      '--ignoreConfig',
      '--noEmit',
      '--singleThreaded',
      '--strict',
      '--exactOptionalPropertyTypes',
      '--skipLibCheck',
      '--types',
      ''
    ]
    const target = ['--module', 'nodenext', '--target', 'es2023', '--lib', 'es2023,dom']
    expect(run(project.folder, tool('tsc'), [...flags, ...target, ...files])).toMatchObject({
      stdout: '',
      exitCode: 0
    })
  })
})

describe('the declarations of', () => {
  const { exports } = JSON.parse(readText('package.json')) as {
    exports: Readonly<Record<string, string | object>>
  }
  const entries = Object.entries(exports).filter(
    ([path]) => !path.endsWith('.json') && !path.startsWith('./carried/')
  )
  const needsNodejsTypes = ['./better-auth', './http', './level', './relay', './server']
  const resolutions = { 'Node.js': ['--module', 'nodenext'], 'a bundler': ['--module', 'preserve'] }

  // Each entry is compiled alone, because a library that one of them names is there for all.
  test.each(
    entries.flatMap(([path, target]) =>
      Object.entries(resolutions)
        .slice(0, 'node' in Object(target) ? 2 : 1)
        .map(([user, flags]) => ({ path, specifier: `dynamesh${path.slice(1)}`, user, flags }))
    )
  )(
    '$specifier compile for $user with the libraries es2023 and dom, and without skipLibCheck',
    ({ path, specifier, flags }) => {
      project.save('entry.mts', `export * from '${specifier}'`)
      // Better Auth's own declarations import this module of Bun.
      project.save('bun.d.ts', "declare module 'bun:sqlite' { export class Database {} }")
      const typeRoots = needsNodejsTypes.includes(path)
        ? ['--typeRoots', join(projectFolder, 'node_modules', '@types')]
        : []
      const strict = [
        '--ignoreConfig',
        '--noEmit',
        '--singleThreaded',
        '--strict',
        '--skipDefaultLibCheck',
        '--types',
        '',
        '--lib',
        'es2023,dom'
      ]
      expect(
        run(project.folder, tool('tsc'), [
          ...strict,
          ...flags,
          ...typeRoots,
          'entry.mts',
          'bun.d.ts'
        ])
      ).toMatchObject({ stdout: '', exitCode: 0 })
    }
  )
})

test("a project that emits declarations can export its model and its hooks' results", () => {
  project.save(
    'inferred.mts',
    `import type { Collection } from 'dynamesh'
    import { useEntries, useEntry } from 'dynamesh/react'
    export { model } from './starter-model.mjs'
    export const useMilk = (items: Collection<string>) => useEntry(items, 'milk')
    export const useItems = (items: Collection<string>) => useEntries(items)`
  )
  project.save('starter-model.mts', readText('web/starter/model.ts'))
  const flags = ['--ignoreConfig', '--noEmit', '--declaration', '--strict', '--skipLibCheck']
  expect(
    run(project.folder, tool('tsc'), [...flags, '--module', 'nodenext', 'inferred.mts'])
  ).toMatchObject({ stdout: '', exitCode: 0 })
})

test('openGroups has the calls of the features that it was given, also through a wrapper', () => {
  project.save(
    'wrappers.mts',
    `import type { Peer } from 'dynamesh'
    import { openGroups, type GroupsOptions } from 'dynamesh/groups'
    import { groupFiles } from 'dynamesh/groups/files'
    import { people } from 'dynamesh/groups/people'
    declare const peer: Peer
    export const logged: Peer['group'] = options => peer.group(options)
    const files = groupFiles({ needed: async () => [] })
    export const calls = [openGroups({ people, files }).files.of, openGroups({ files }).files.of]
    const opened = (options: GroupsOptions) => openGroups({ ...options, people })
    export const name = opened({ name: 'lists' }).people.name()
    openGroups({ files }).people
    peer.group({ progres: true })`
  )
  const flags = ['--ignoreConfig', '--noEmit', '--strict', '--skipLibCheck', '--module', 'nodenext']
  const { stdout } = run(project.folder, tool('tsc'), [...flags, 'wrappers.mts'])
  // Only the last two lines are wrong: a missing option's calls, and a mistyped option.
  expect(stdout.match(/(?<=^wrappers\.mts\()\d+/gm)).toEqual(['11', '12'])
})

describe('a service manager', () => {
  const wordsOf = (file: string, line: RegExp): readonly string[] =>
    line.exec(deployFile(file))?.[1]?.match(/[^", ]+/g) ?? []
  const commandLines: [file: string, words: readonly string[]][] = [
    [
      'dynamesh.service',
      wordsOf('dynamesh.service', /^ExecStart=(.*)$/m).map(word => basename(word))
    ],
    [
      'Dockerfile',
      [
        ...wordsOf('Dockerfile', /^ENTRYPOINT \[(.*)"4303"\]$/m),
        '0',
        '--cluster',
        'shop',
        '--data',
        'edge-data'
      ]
    ]
  ]

  test.each(commandLines)(
    'with %s starts a peer that ends cleanly on SIGTERM',
    async (_file, [name = '', ...words]) => {
      const program = join('node_modules', '.bin', name)
      const secret = run(project.folder, join(project.folder, program), ['secret']).stdout
      project.save('config.json', '{"cluster": "shop"}')
      const child = spawn(
        join(project.folder, program),
        [...words, '--port', '0', '--ws-port', '0'],
        {
          cwd: project.folder,
          env: { ...cleanEnvironment(), DYNAMESH_SECRET: secret }
        }
      )
      const exited = once(child, 'exit')
      let printed = ''
      child.stderr.on('data', chunk => (printed += String(chunk)))
      for await (const chunk of child.stdout)
        if (String(chunk).includes('Ctrl-C')) child.kill('SIGTERM')
      expect(await exited, printed).toEqual([0, null])
      expect(printed).toContain('the data and the place in the ring are kept')
    }
  )
})

describe('the page of the guide on a peer by itself', () => {
  let browser: Browser
  let server: PreviewServer
  let edge: ChildProcess | undefined

  beforeAll(async () => {
    await build({
      root: project.folder,
      configFile: false,
      logLevel: 'error',
      build: { target: 'es2022' }
    })
    server = await preview({
      root: project.folder,
      configFile: false,
      logLevel: 'warn',
      preview: { host: '127.0.0.1', port: 0 }
    })
    browser = await startBrowser()
  })

  afterAll(async () => {
    await browser?.close()
    await server?.close()
    if (edge !== undefined && edge.exitCode === null) {
      edge.kill('SIGTERM')
      await once(edge, 'exit')
    }
  })

  const address = (): string => server.resolvedUrls?.local[0] ?? ''
  const complaints: string[] = []

  async function openPage(query = '', context = browser.newContext()): Promise<Page> {
    const page = await (await context).newPage()
    page.on('pageerror', error => complaints.push(String(error)))
    page.on('console', message => {
      if (message.type() === 'error' && !message.location().url.endsWith('/favicon.ico'))
        complaints.push(message.text())
    })
    await page.goto(address() + query)
    return page
  }

  async function addItem(page: Page, item: string): Promise<void> {
    await page.getByLabel('Item').fill(item)
    await page.getByRole('button').click()
  }

  test('works alone, and keeps the cart over a reload', async () => {
    const page = await openPage()
    await addItem(page, 'bread')
    await page.getByText('bread').waitFor()
    await page.reload()
    await page.getByText('bread').waitFor()
    expect(complaints).toEqual([])
    await page.context().close()
  })

  test('and two browsers share the cart through `dynamesh start`', async () => {
    const started = await startEdge()
    edge = started.process
    const query = `?join=${encodeURIComponent(started.address)}`
    const [one, other] = await Promise.all([openPage(query), openPage(query)])
    await addItem(one, 'milk')
    await other.getByText('milk').waitFor({ timeout: 60_000 })
    await addItem(other, 'eggs')
    await one.getByText('eggs').waitFor({ timeout: 60_000 })
    expect(complaints).toEqual([])
  })

  test('and a tab shows the cart that the first program for Node.js wrote', async () => {
    expect(run(project.folder, process.execPath, ['first.mjs'])).toMatchObject({ exitCode: 0 })
    const started = await startEdge('--data', 'shop-data')
    try {
      const page = await openPage(`?join=${encodeURIComponent(started.address)}`)
      await page.getByText('bread 1').waitFor({ timeout: 60_000 })
      expect(complaints).toEqual([])
      await page.context().close()
    } finally {
      started.process.kill('SIGTERM')
      await once(started.process, 'exit')
    }
  })

  test('and the command line sees what the tabs wrote, from the same folder', () => {
    const dynamesh = join(project.folder, 'node_modules', '.bin', 'dynamesh')
    expect(run(project.folder, dynamesh, ['put', 'hello', '--value', 'world'])).toMatchObject({
      exitCode: 0
    })
    expect(run(project.folder, dynamesh, ['get', 'hello'])).toMatchObject({
      exitCode: 0,
      stdout: 'world'
    })
    const { stdout } = run(project.folder, dynamesh, ['keys'])
    expect(stdout.split('\n')).toEqual(expect.arrayContaining(['["cart","milk"]', 'hello']))
  })

  /**
   * Runs the installed command line as the guide says, and returns a WebSocket address that it
   * printed.
   */
  async function startEdge(
    ...more: readonly string[]
  ): Promise<{ process: ChildProcess; address: string }> {
    const flags = ['--cluster', 'shop', '--port', '0', '--ws-port', '0', ...more]
    const child = spawn(
      process.execPath,
      ['node_modules/dynamesh/dist/cli/main.js', 'start', ...flags],
      {
        cwd: project.folder,
        env: cleanEnvironment()
      }
    )
    let printed = ''
    for await (const chunk of child.stdout) {
      printed += String(chunk)
      const found = /\/ip4\/127\.0\.0\.1\/tcp\/\d+\/ws\/p2p\/\w+/.exec(printed)
      if (found !== null) return { process: child, address: found[0] }
    }
    throw new Error(`dynamesh start ended without an address:\n${printed}`)
  }
})
