/**
 * `npm run long -- sveltekit`: follows `docs/guides/server-rendering.md` with SvelteKit, in Chromium.
 * It installs SvelteKit from the npm registry into a temporary folder, and uses loopback only.
 */
import { symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { RequestHandler } from 'express'
import { chromium } from 'playwright'
import { Shell } from '../../setup/followed-page.ts'
import { launchOptions } from '../../setup/launch.ts'
import { projectFolder } from '../../setup/project.ts'
import { renderedSite } from '../../setup/rendered-site.ts'
import { renderedStory } from '../../setup/rendered-story.ts'

const packages =
  '@sveltejs/kit@3 @sveltejs/adapter-node@6 @sveltejs/vite-plugin-svelte@7 svelte@5 vite@8'
const config = `import adapter from '@sveltejs/adapter-node'
import { sveltekit } from '@sveltejs/kit/vite'
export default {
  plugins: [sveltekit({ adapter: adapter({ precompress: false }) })],
  // Vite would bundle a linked package, as it does no installed one.
  ssr: { external: ['dynamesh'] }
}`

const site = await renderedSite()
const at = (path: string): string => join(site.folder, path)
try {
  site.saveGuide(at('src/routes'))
  writeFileSync(at('package.json'), '{ "type": "module" }')
  writeFileSync(at('vite.config.js'), config)
  writeFileSync(
    at('src/app.html'),
    '<!doctype html><head><meta charset="utf-8">%sveltekit.head%</head><body><div>%sveltekit.body%</div></body>'
  )
  await new Shell(site.folder, `npm install --save-dev ${packages}`).succeeds()
  symlinkSync(projectFolder, at('node_modules/dynamesh'))
  await new Shell(site.folder, 'npm pkg set dependencies.dynamesh="*"; npx vite build').succeeds()
  const built = (await import(pathToFileURL(at('build/handler.js')).href)) as {
    handler: RequestHandler
  }
  site.serve(built.handler)

  await using browser = await chromium.launch(launchOptions())
  for (const [title, step] of Object.entries(await renderedStory(site, browser))) {
    await step()
    console.log(`ok: ${title}`)
  }
} finally {
  await site.close()
}
