import { IncomingMessage, ServerResponse } from 'node:http';
import express from 'express';

/** Creates an express app without X-Powered-By, ETags, query parsing or stack traces in responses. */
export function createExpressApp(): express.Express {
  const app = express();
  app.disable('x-powered-by');
  app.disable('etag');
  app.set('query parser', false);
  app.set('env', 'production');
  return app;
}

/**
 * Returns the options that make a server create requests and responses with the app's prototypes. Otherwise express
 * replaces the prototype of each, which makes V8 drop its optimised code for them.
 */
export function buildMessageClasses(app: express.Express) {
  class AppRequest extends IncomingMessage {}
  class AppResponse<
    Request extends IncomingMessage = IncomingMessage,
  > extends ServerResponse<Request> {}
  Object.setPrototypeOf(AppRequest.prototype, app.request);
  Object.setPrototypeOf(AppResponse.prototype, app.response);
  Object.assign(app, { request: AppRequest.prototype, response: AppResponse.prototype });
  return { IncomingMessage: AppRequest, ServerResponse: AppResponse };
}
