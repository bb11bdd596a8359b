/* The package for `require`. It is not in dist/, so that it can explain why dist/ is missing. */
require('./not-built.cjs').requireBuilt();
module.exports = require('../dist/cluster/create-cluster.cjs');
