package main

import (
	"errors"
	"net/http"
	"strconv"

	"github.com/gin-gonic/gin"
	"gorm.io/gorm"
)

// Account is a row of the table account in ../schema.sql.
type Account struct {
	ID           int64 `json:"id" gorm:"primaryKey;autoIncrement:false"`
	BalanceCents int64 `json:"balance_cents"`
}

// Entry records one change of a balance.
type Entry struct {
	ID          int64
	Transfer    string
	AccountID   int64
	AmountCents int64
}

type depositRequest struct {
	Transfer    string `json:"transfer"`
	Account     int64  `json:"account"`
	AmountCents int64  `json:"amount_cents"`
}

type transferRequest struct {
	ID      string `json:"id"`
	Account int64  `json:"account"`
	Credits []struct {
		Bank        string `json:"bank"`
		Account     int64  `json:"account"`
		AmountCents int64  `json:"amount_cents"`
		Open        bool   `json:"open"`
	} `json:"credits"`
}

var (
	errNoAccount     = errors.New("no such account")
	errAccountExists = errors.New("the account already exists")
)

// bank has the handlers. They pass the request's context to GORM and to other banks, and do not mention Vow.
type bank struct {
	db    *gorm.DB
	peers *peers
}

// transfer debits an account and credits those of other banks. A status of 400 or more rolls back all of them.
func (b *bank) transfer(c *gin.Context) {
	var order transferRequest
	if c.BindJSON(&order) != nil {
		return
	}
	ctx := c.Request.Context()

	var totalCents int64
	for _, credit := range order.Credits {
		totalCents += credit.AmountCents
	}
	err := book(b.db.WithContext(ctx), Entry{Transfer: order.ID, AccountID: order.Account, AmountCents: -totalCents})
	if err != nil {
		fail(c, err, http.StatusPaymentRequired)
		return
	}

	opened := []Account{}
	for _, credit := range order.Credits {
		deposit := depositRequest{Transfer: order.ID, Account: credit.Account, AmountCents: credit.AmountCents}
		if credit.Open {
			var account Account
			account, err = b.peers.openAccount(ctx, credit.Bank, deposit)
			opened = append(opened, account)
		} else {
			err = b.peers.deposit(ctx, credit.Bank, deposit)
		}
		if err != nil {
			fail(c, err, http.StatusUnprocessableEntity)
			return
		}
	}

	c.JSON(http.StatusCreated, gin.H{"opened": opened})
}

func (b *bank) deposit(c *gin.Context) {
	var deposit depositRequest
	if c.BindJSON(&deposit) != nil {
		return
	}

	if err := book(b.db.WithContext(c.Request.Context()), deposit.entry()); err != nil {
		fail(c, err, http.StatusNotFound)
		return
	}
	c.JSON(http.StatusCreated, gin.H{})
}

func (b *bank) openAccount(c *gin.Context) {
	var deposit depositRequest
	if c.BindJSON(&deposit) != nil {
		return
	}

	err := b.db.WithContext(c.Request.Context()).Transaction(func(tx *gorm.DB) error {
		if err := tx.Create(&Account{ID: deposit.Account}).Error; err != nil {
			return err
		}
		return book(tx, deposit.entry())
	})
	if err != nil {
		fail(c, err, http.StatusInternalServerError)
		return
	}
	c.JSON(http.StatusCreated, gin.H{})
}

func (b *bank) getAccount(c *gin.Context) {
	id, err := strconv.ParseInt(c.Param("id"), 10, 64)
	if err != nil {
		c.JSON(http.StatusBadRequest, gin.H{"detail": "the account's ID must be an integer"})
		return
	}

	var account Account
	err = b.db.WithContext(c.Request.Context()).Take(&account, id).Error
	if errors.Is(err, gorm.ErrRecordNotFound) {
		err = errNoAccount
	}
	if err != nil {
		fail(c, err, http.StatusNotFound)
		return
	}
	c.JSON(http.StatusOK, account)
}

func (d depositRequest) entry() Entry {
	return Entry{Transfer: d.Transfer, AccountID: d.Account, AmountCents: d.AmountCents}
}

// book changes a balance and inserts its entry. It returns errNoAccount unless the account exists and covers a debit.
func book(db *gorm.DB, entry Entry) error {
	return db.Transaction(func(tx *gorm.DB) error {
		updated := tx.Model(&Account{}).
			Where("id = ? AND balance_cents >= ?", entry.AccountID, -entry.AmountCents).
			Update("balance_cents", gorm.Expr("balance_cents + ?", entry.AmountCents))
		if updated.Error != nil {
			return updated.Error
		}
		if updated.RowsAffected == 0 {
			return errNoAccount
		}
		return tx.Create(&entry).Error
	})
}

// fail responds with the status if the bank has rejected the request, and with 500 after any other error.
func fail(c *gin.Context, err error, status int) {
	if !errors.Is(err, errNoAccount) && !errors.Is(err, errAccountExists) {
		status = http.StatusInternalServerError
	}
	c.JSON(status, gin.H{"detail": err.Error()})
}
