package fragments

import "math/rand/v2"
