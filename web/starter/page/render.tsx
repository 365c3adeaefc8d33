/** Runs on the app server. Node.js reads no JSX, so `npm run build` builds this file too. */
import { renderedScript } from 'dynamesh/rendered'
import { renderToString } from 'react-dom/server'
import type { FirstRows } from '../model.ts'
import { Page } from './page.tsx'

export const render = (rows: FirstRows) =>
  renderToString(<Page rows={rows} />) + renderedScript(rows)
