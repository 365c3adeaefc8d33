/**
 * `npm run long -- editors`: installs the packed package beside the newest editors, and runs
 * `page.js` in Chromium. The page has no Content Security Policy, so only the binding protects it.
 */
import assert from 'node:assert/strict'
import { build, preview } from 'vite'
import { installProject, run } from '../../setup/installed.ts'
import { startBrowser } from '../../setup/launch.ts'
import { readText } from '../../setup/project.ts'
import { readmeBlocks } from '../../setup/readme-blocks.ts'

const tiptap = [
  'core',
  'pm',
  'starter-kit',
  'y-tiptap',
  'extension-collaboration',
  'extension-collaboration-caret',
  'extension-unique-id'
]
const others = [
  'yjs',
  'y-protocols',
  '@codemirror/view',
  'y-codemirror.next',
  'y-prosemirror',
  'prosemirror-schema-basic'
]
const packages = [
  ...tiptap.map(name => `@tiptap/${name}`),
  ...others,
  'quill',
  'quill-cursors',
  'y-quill'
]
const checks = ['unique ids', 'Tiptap', 'ProseMirror', 'CodeMirror', 'Quill']

const project = installProject()
const ends: (() => unknown)[] = [() => project.dispose()]
try {
  const installing = run(project.folder, 'npm', [
    'install',
    '--no-audit',
    '--no-fund',
    '--ignore-scripts',
    ...packages
  ])
  assert.equal(installing.exitCode, 0, installing.stderr)
  project.save(
    'tiptap-editor.js',
    readmeBlocks().find(({ file }) => file === 'tiptap-editor.js')?.text ?? ''
  )
  project.save('page.js', readText('test/long/editors/page.js'))
  project.save(
    'index.html',
    '<!doctype html><link rel="icon" href="data:,"><body><script type="module" src="./page.js"></script>'
  )
  const config = { root: project.folder, configFile: false, logLevel: 'error' } as const
  await build(config)
  const server = await preview({ ...config, preview: { host: '127.0.0.1', port: 0 } })
  ends.push(() => server.close())
  const browser = await startBrowser()
  ends.push(() => browser.close())
  const [page, complaints] = [await browser.newPage(), [] as string[]]
  page.on('pageerror', error => complaints.push(String(error.stack)))
  await page.goto(server.resolvedUrls?.local[0] ?? '')
  await page.waitForFunction('globalThis.check !== undefined')
  for (const name of checks) {
    const problems = await page.evaluate<string[]>(`check(${JSON.stringify(name)})`)
    assert.deepEqual([...problems, ...complaints], [], name)
    console.log(`ok ${name}`)
  }
} finally {
  for (const end of ends.toReversed()) await end()
}
