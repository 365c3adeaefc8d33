/**
 * `dynamesh/http`: keys, collections and feeds for programs that are no peers, behind an
 * application's own login.
 */
export { httpHandler } from '../bindings/http/handler.ts'
export { nodejsListener } from '../bindings/http/nodejs-listener.ts'
export type { HttpHandler, HttpLogin, HttpOptions } from '../bindings/http/options.ts'
