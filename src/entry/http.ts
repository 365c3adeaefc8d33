/**
 * `dynamesh/http`: keys, collections and feeds for programs that are no peers, behind an
 * application's own login.
 */
export { httpHandler } from '../app/http/handler.ts'
export { nodejsListener } from '../app/http/nodejs-listener.ts'
export type { HttpHandler, HttpLogin, HttpOptions } from '../app/http/options.ts'
