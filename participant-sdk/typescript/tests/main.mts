// Runs all tests in one process, because they share a cluster and two databases. README.md describes the variables.
import "./batches.mjs";
import "./callbacks.mjs";
import "./calls.mjs";
import "./coordinator.mjs";
import "./examples.mjs";
import "./features.mjs";
import "./frameworks.mjs";
import "./grpc.mjs";
import "./late.mjs";
import "./libraries.mjs";
import "./mistakes.mjs";
import "./process.mjs";
import "./statements.mjs";
import "./vectors.mjs";
