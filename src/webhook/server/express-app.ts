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
