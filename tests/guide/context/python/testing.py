import vow.testing
