import vow

transaction: vow.Transaction
