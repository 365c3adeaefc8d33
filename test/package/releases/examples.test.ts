/** The programs of a release's documents that have several files, or are not JavaScript. */
import { spawn, spawnSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createSecret } from '../../../src/entry/nodejs.ts'
import { newFolder } from '../../setup/folders.ts'
import { resultOf, RunningPeer } from '../../setup/processes/program-process.ts'
import { triedReleases } from '../../setup/releases/fixtures.ts'
import { long } from '../../setup/sample.ts'
import { expectAppTestsPass } from '../app-tests.ts'
import { writeFiles, type Files } from './programs.ts'

const has = (program: string): boolean => spawnSync(program, ['--version']).status === 0
const library = new URL('../../../src/entry/public.ts', import.meta.url).href

describe.each(triedReleases.filter(release => release.has('examples.json')))(
  'release $name',
  release => {
    const examples = release.json<Files>('examples.json')

    test('the tests of its React app pass', long, () => {
      const files = Object.entries(examples).map(([file, text]) => ({ file, text }))
      const scripts = files.filter(({ file }) => /\.jsx?$/.test(file))
      // Each printed test must pass, and a release's manual prints at least one.
      expectAppTestsPass(scripts, 1)
    })

    describe('its clients of the HTTP port', () => {
      let folder: string
      let server: RunningPeer

      beforeAll(async () => {
        folder = newFolder('releases')
        const collections = examples['shop-collections.js']?.replace('dynamesh', library) ?? ''
        writeFiles(folder, { 'http.token': createSecret(), 'collections.mjs': collections })
        const files = [
          '--http-token-file',
          join(folder, 'http.token'),
          '--http-collections',
          join(folder, 'collections.mjs')
        ]
        server = new RunningPeer(join(folder, 'data'), [
          '--cluster',
          'shop',
          '--http-port',
          '0',
          ...files
        ])
        await server.ready()
      })

      afterAll(async () => {
        await server.stop()
        rmSync(folder, { recursive: true, force: true })
      })

      for (const [needed, program, file] of [
        ['curl', 'sh', 'http-curl.sh'],
        ['python3', 'python3', 'http-client.py']
      ] as const)
        test.runIf(has(needed))(`${file} prints what it says`, async () => {
          const url = String((await server.event(({ event }) => event === 'http'))['url'])
          const text = examples[file]?.replace('http://127.0.0.1:4304', url) ?? ''
          writeFiles(folder, { [file]: text })
          const result = await resultOf(
            spawn(program, [file], { cwd: folder, env: { ...process.env, no_proxy: '*' } })
          )
          expect(result).toMatchObject({ code: 0, stderr: '' })
          expect(result.text.trim().split(/\r?\n/)).toEqual(text.match(/(?<=# prints ).*/g))
        })
    })
  }
)
