/** Follows `web/examples/server-rendering/README.md` with React, whose development build tells of a mismatch. */
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import express from 'express'
import { chromium } from 'playwright'
import { build } from 'vite'
import { afterAll, test } from 'vitest'
import { nodejsListener } from '../../../src/entry/http.ts'
import { launchOptions } from '../../setup/launch.ts'
import { projectFolder } from '../../setup/project.ts'
import { renderedSite } from '../../setup/app/rendered-site.ts'
import { renderedStory } from '../../setup/app/rendered-story.ts'

const site = await renderedSite()
const at = (path: string): string => join(site.folder, path)
site.saveGuide(site.folder)
writeFileSync(at('mesh.js'), 'export const mesh = globalThis.renderedSite')
mkdirSync(at('node_modules'))
symlinkSync(projectFolder, at('node_modules/dynamesh'))
for (const name of ['node_modules/react', 'node_modules/react-dom'])
  symlinkSync(join(projectFolder, name), at(name))
writeFileSync(
  at('index.html'),
  '<!doctype html><div id="app"><!--app--></div><script type="module" src="chores-main.jsx"></script>'
)

const shared = { configFile: false, logLevel: 'error', root: site.folder } as const
await build({
  ...shared,
  define: { 'process.env.NODE_ENV': '"development"' },
  build: { minify: false }
})
await build({
  ...shared,
  ssr: { external: true },
  build: { ssr: 'chores-server.jsx', outDir: 'server' }
})
const { renderPage } = (await import(pathToFileURL(at('server/chores-server.mjs')).href)) as {
  renderPage: (request: Request, template: string) => Promise<Response>
}
const template = readFileSync(at('dist/index.html'), 'utf8')
site.serve(
  express.Router().get(
    '/',
    nodejsListener((request: Request) => renderPage(request, template))
  ),
  express.static(at('dist'))
)

const browser = await chromium.launch(launchOptions())
afterAll(async () => {
  await browser.close()
  await site.close()
})

test.each(Object.entries(await renderedStory(site, browser)))('%s', (_title, step) => step())
