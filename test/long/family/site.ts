/** Bundles `page.ts` with the build under test and with the last release, and serves both from one origin. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { build, type Rolldown } from 'vite'
import { projectFolder } from '../../setup/project.ts'
import { sourcesOfRelease } from '../../setup/release-sources.ts'
import { newestRelease } from '../../setup/releases/fixtures.ts'
import type { App, OldVersion } from './story.ts'

export interface PageChoice {
  readonly app: App
  readonly oldVersion: OldVersion | undefined
  /** The app's option `relays`. An empty list leaves the option out. */
  readonly relays: readonly string[]
  readonly network: 'fast' | 'slow'
}

export interface Site {
  /** A page without scripts. A tab goes there in place of closing, which saves a new process. */
  readonly blankUrl: string
  urlOf(choice: PageChoice): string
  close(): void
}

const slowBytesPerMs = 400
const head = '<!doctype html><link rel="icon" href="data:,">'

/** Without a commit, the build under test is the working tree. */
export async function startSite(commit: string | undefined): Promise<Site> {
  const sources = commit === undefined ? join(projectFolder, 'src') : sourcesOfRelease(commit)
  const released = await bundle(sourcesOfRelease(newestRelease().commit))
  const tested = await bundle(sources)
  const server = createServer(({ url = '' }, response) => {
    const [, , network, version, file = ''] = url.split(/[/?]/)
    const script = (version === 'released' ? released : tested).get(file)
    if (script === undefined) {
      response.setHeader('content-type', 'text/html')
      const source = `/scripts/${network}/${version}/page.js`
      response.end(
        version === undefined ? head : `${head}<script type="module" src="${source}"></script>`
      )
      return
    }
    const isSlow = network === 'slow'
    response.setHeader('content-type', 'text/javascript')
    response.setHeader('cache-control', isSlow ? 'no-store' : 'max-age=31536000, immutable')
    setTimeout(() => response.end(script), isSlow ? script.length / slowBytesPerMs : 0)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  // A device reaches "localhost" without its link, as if a service worker had cached the app.
  const origin = `http://localhost:${(server.address() as AddressInfo).port}`
  return {
    blankUrl: `${origin}/blank`,
    urlOf: ({ app, oldVersion, relays, network }) => {
      const query = new URLSearchParams(relays.map(relay => ['relay', relay]))
      if (oldVersion !== undefined) query.set('oldVersion', oldVersion)
      if (app === 'following') query.set('followLinks', '')
      // All pages are one app. With their scripts in another folder, its root is the site's.
      return `${origin}/family/${network}/${app === 'released' ? 'released' : 'tested'}/?${query}`
    },
    close: () => server.close().closeAllConnections()
  }
}

/** The scripts by their names. They are split as in an app, so the engine loads after the page. */
async function bundle(sources: string): Promise<ReadonlyMap<string, string>> {
  const built = await build({
    configFile: false,
    logLevel: 'error',
    base: './',
    resolve: {
      alias: [{ find: /^(\.\.\/){3}src\/entry\//, replacement: `${sources}/entry/` }]
    },
    build: {
      write: false,
      target: 'es2023',
      assetsDir: '',
      reportCompressedSize: false,
      rolldownOptions: {
        input: join(import.meta.dirname, 'page.ts'),
        output: { entryFileNames: 'page.js' }
      }
    }
  })
  const chunks = (built as Rolldown.RolldownOutput).output.filter(each => each.type === 'chunk')
  return new Map(chunks.map(({ fileName, code }) => [fileName, code]))
}
